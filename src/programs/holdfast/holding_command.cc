#include "programs/holdfast/holding_command.h"

#include <algorithm>
#include <csignal>
#include <cstring>
#include <memory>
#include <system_error>
#include <thread>
#include <utility>

#include <absl/time/clock.h>
#include <fmt/format.h>

#include "client/connect/service.h"
#include "client/exec/wrapper.h"
#include "client/library/lost_place.h"
#include "common/base/lock_name.h"
#include "common/base/time_text.h"
#include "programs/holdfast/answers.h"
#include "programs/holdfast/feature_level.h"
#include "programs/holdfast/ttl_warning.h"
#include "service/core/keys/messages.h"
#include "service/core/runs/messages.h"

namespace holdfast::cli {
namespace {

constexpr Duration kLongestGrace = Seconds(5);
constexpr std::uint64_t kHighestExitCode = 255;
static_assert(exec::ToSupervisor::kRunKeySize > core::kRunKeyBytesMax);

// For people the sentence, for programs the object.
void Say(const Invocation& invocation, const std::string& sentence, const Object& object) {
  PrintNotice(invocation.format, sentence, object);
}

Result<exec::StopTimes> StopTimesOf(const HoldingCommand& holding, Duration ttl) {
  const exec::StopTimes times{
      .grace = holding.stop_time.value_or(std::min<Duration>(kLongestGrace, ttl / 4)),
      .kill = std::clamp<Duration>(ttl / 10, Millis(100), Seconds(1))};
  if (times.Sum() > ttl / 2) {
    const Duration longest = std::max<Duration>(ttl / 2 - times.kill, Duration::zero());
    return InvalidArgument(
        "stop_time",
        fmt::format("0s to {}, for a TTL of {}", ShowDuration(longest), ShowDuration(ttl)),
        fmt::format("stop_time {} leaves less than half of the lease for work",
                    ShowDuration(times.grace)));
  }
  return times;
}

// Returns the escaped name of the lock. A Redlock lock is named by its key, which has no escapes.
std::string LockNameOf(const HoldingCommand& holding) {
  const std::string& resource = holding.goal.acquire.resource;
  return holding.redlock.has_value() ? LockNameOfKey(resource) : resource;
}

std::string ReadableNameOf(const HoldingCommand& holding) {
  return ReadableLockName(LockNameOf(holding));
}

Object EndOf(const HoldingCommand& holding, const char* outcome, int exit_code) {
  return {
      {"outcome", outcome}, {"resource", holding.goal.acquire.resource}, {"exit_code", exit_code}};
}

int SayNotAcquired(const Invocation& invocation, const HoldingCommand& holding,
                   const client::LockUpdate& lock, const std::optional<client::Home>& home) {
  if (!lock.refusal.has_value()) {
    return SayError(invocation,
                    lock.error.value_or(Error{ErrorCode::kUnavailable, "not acquired", {}, {}}));
  }
  const client::Refusal& refusal = *lock.refusal;
  ExitCode code = ExitCodeOf(refusal);
  if (code == kNotAcquired && holding.conflict_exit_code.has_value()) {
    code = static_cast<ExitCode>(*holding.conflict_exit_code);
  }
  Object answer = AcquireAnswer({.resource = LockNameOf(holding),
                                 .request_id = lock.request_id,
                                 .outcome = refusal,
                                 .sent_at = {}});
  // A repeated key replaces the earlier value. For Redlock, this field is the key as it was given.
  answer.push_back({"resource", holding.goal.acquire.resource});
  Say(invocation,
      fmt::format("not acquired ({}): {}{}", Name(refusal.code),
                  InWords(LockNameOf(holding), holding.goal.acquire, refusal),
                  home ? " (domain " + home->domain + ", region " + home->region + ")" : ""),
      WithHome(answer, home));
  return code;
}

int SayLost(const Invocation& invocation, const HoldingCommand& holding, const exec::RunEnd& end) {
  const client::LockUpdate& lock = end.lock;
  // A deadline that the supervisor saw first is that of an expiry.
  const char* cause =
      Name(lock.cause == client::Cause::kUnspecified ? client::Cause::kExpired : lock.cause);
  Object object = EndOf(holding, "OWNERSHIP_LOST", kOwnershipLost);
  object.push_back({"cause", cause});
  if (lock.grant.has_value()) {
    object.push_back({"fencing_token", Token(lock.grant->fencing_token)});
  }
  if (!lock.reason.empty()) {
    object.push_back({"reason", lock.reason});
  }
  if (lock.error.has_value()) {
    object.push_back({"error", lock.error->message});
  }
  std::string sentence =
      fmt::format("ownership of {} was lost ({}): the command was {}", ReadableNameOf(holding),
                  cause, end.started ? "stopped" : "not started");
  for (const std::string& more : {lock.reason, lock.error ? lock.error->message : ""}) {
    sentence += more.empty() ? "" : "; " + more;
  }
  Say(invocation, sentence, object);
  return kOwnershipLost;
}

int SayEnd(const Invocation& invocation, const HoldingCommand& holding, const exec::RunEnd& end,
           const client::Client& client) {
  const std::string name = ReadableNameOf(holding);
  switch (end.kind) {
    case exec::RunEnd::Kind::kNotAcquired:
      return SayNotAcquired(invocation, holding, end.lock, client.LastHome());
    case exec::RunEnd::Kind::kInterrupted: {
      const int code = 128 + end.signal;
      Say(invocation,
          fmt::format("received SIG{} before {} was acquired: the command was not run",
                      sigabbrev_np(end.signal), name),
          EndOf(holding, "INTERRUPTED", code));
      return code;
    }
    case exec::RunEnd::Kind::kOwnershipLost:
      return SayLost(invocation, holding, end);
    case exec::RunEnd::Kind::kCannotRun:
      Say(invocation,
          fmt::format("cannot run {}: {}", holding.command.front(),
                      std::generic_category().message(end.exec_error)),
          EndOf(holding, "CANNOT_RUN", end.exit_code));
      break;
    case exec::RunEnd::Kind::kUnsupervised:
      Say(invocation, "the supervisor process was killed, so the command was killed too",
          EndOf(holding, "UNSUPERVISED", end.exit_code));
      break;
    case exec::RunEnd::Kind::kSkipped:
    case exec::RunEnd::Kind::kCommandEnded:
      break;
  }
  if (!end.released) {
    Say(invocation,
        fmt::format("{} could not be released; it becomes free when its lease expires", name),
        EndOf(holding, "NOT_RELEASED", end.exit_code));
  }
  return end.exit_code;
}

// Its exit code is never --conflict-exit-code, because no machine may have run the job.
int SayMissed(const Invocation& invocation, const HoldingCommand& holding,
              const client::RunOnceResult& job) {
  Object object = EndOf(holding, "RUN_MISSED", kNotAcquired);
  object.push_back({"key", job.key});
  std::string reason = "it is too late to start it";
  if (job.lock.error.has_value()) {
    reason = job.lock.error->message;
    object.push_back({"error", reason});
  } else if (job.lock.refusal.has_value() && job.lock.refusal->holder.has_value()) {
    reason = "the lock is still held by " + job.lock.refusal->holder->owner;
  }
  Say(invocation,
      fmt::format("the run of {}{} was missed: {}", ReadableNameOf(holding),
                  job.key.empty() ? "" : " for " + job.key, reason),
      object);
  return kNotAcquired;
}

// A day of UTC can contain two local midnights, for example when summer time begins.
bool SkipsLocalDay(const client::Once& once, WallTime succeeded_at) {
  const auto day_of = [](absl::Time time) { return absl::ToCivilDay(time, absl::LocalTimeZone()); };
  return once.period == std::chrono::days(1) &&
         day_of(absl::FromUnixMillis(ToMillis(succeeded_at.time_since_epoch())) +
                absl::Minutes(1)) < day_of(absl::Now());
}

// Reports a job that has not run, or whose success has no record.
int SayJobEnd(const Invocation& invocation, const HoldingCommand& holding,
              const client::RunOnceResult& job, const client::Client& client) {
  if (job.missed) {
    return SayMissed(invocation, holding, job);
  }
  if (job.outcome == client::RunOnceResult::Outcome::kNotRun) {
    HoldingCommand plain = holding;
    plain.conflict_exit_code.reset();  // At a limit, no other machine can run the job either.
    return SayNotAcquired(invocation, plain, job.lock, client.LastHome());
  }
  const bool is_done = job.done.has_value();
  const int code = is_done ? kDone : kOutcomeUnknown;
  Object object = EndOf(holding, is_done ? "ALREADY_DONE" : "NOT_RECORDED", code);
  object.push_back({"key", job.key});
  if (!is_done) {
    object.push_back({"error", job.lock.error->message});
    Say(invocation, job.lock.error->message, object);
    return code;
  }
  const client::DoneRun& done = *job.done;
  const std::string time = FormatRfc3339Seconds(done.succeeded_at);
  object.insert(object.end(), {{"owner", done.owner},
                               {"fencing_token", Token(done.fencing_token)},
                               {"succeeded_at", FormatRfc3339(done.succeeded_at)}});
  Say(invocation,
      fmt::format("{} is already done for {}: it succeeded at {}{}{}", ReadableNameOf(holding),
                  job.key, time, done.owner.empty() ? "" : " on " + done.owner,
                  SkipsLocalDay(*holding.once, done.succeeded_at)
                      ? "; that was yesterday in local time, which needs --once-per day --time-zone"
                      : ""),
      object);
  return code;
}

// Reports a call that ends without having held the lock with its job due.
int GiveUpJob(const Invocation& invocation, const HoldingCommand& holding, exec::Wrapper& wrapper,
              const client::Client& client, client::JobRun& job, client::LockUpdate end) {
  wrapper.Interruptible([&] { job.GiveUp(std::move(end)); });
  return job.result().missed || job.result().done.has_value()
             ? SayJobEnd(invocation, holding, job.result(), client)
             : SayNotAcquired(invocation, holding, job.result().lock, client.LastHome());
}

// Makes the first check of a job, so that one which is done needs no lock.
bool CheckJob(const Invocation& invocation, const HoldingCommand& holding, exec::Wrapper& wrapper,
              client::Client& client, client::JobRun& job) {
  Patience patience(job.WaitLeft());
  const std::uint32_t level = holding.once->calendar != client::Calendar::kNone
                                  ? core::kCalendarLevel
                                  : core::RunMessages::kFirstLevel;
  bool is_due = false;
  do {
    wrapper.Interruptible([&] {
      LevelNotice level_notice(invocation, client, level);
      is_due = job.Check();
      if (!job.result().lock.error.has_value()) {
        level_notice.Print();
      }
    });
  } while (!job.result().missed && job.result().lock.error.has_value() &&
           patience.GoesOn(*job.result().lock.error));
  return is_due;
}

// Reports a call that a check or the record has ended.
int SayCheckEnd(const Invocation& invocation, const HoldingCommand& holding, exec::Wrapper& wrapper,
                const client::Client& client, client::JobRun& job) {
  const client::RunOnceResult& result = job.result();
  return result.outcome == client::RunOnceResult::Outcome::kNotRun && result.lock.error.has_value()
             ? GiveUpJob(invocation, holding, wrapper, client, job, result.lock)
             : SayJobEnd(invocation, holding, result, client);
}

// Does what is left after the last attempt to run the command, and returns the exit code.
int Finish(const Invocation& invocation, const HoldingCommand& holding, exec::Wrapper& wrapper,
           client::Client& client, exec::RunEnd end, client::JobRun* job) {
  // The library releases a lease that has reached its maximum hold only in the background, for
  // which this process would not wait.
  if (holding.goal.max_hold.has_value() && end.lock.grant.has_value() &&
      end.lock.cause == client::Cause::kHoldLimit) {
    std::ignore = client.Release({{}, end.lock.resource, end.lock.grant->lease_id});
  }
  if (job == nullptr) {
    return SayEnd(invocation, holding, end, client);
  }
  if (end.kind == exec::RunEnd::Kind::kNotAcquired) {
    return GiveUpJob(invocation, holding, wrapper, client, *job, end.lock);
  }
  if (end.kind == exec::RunEnd::Kind::kSkipped ||
      job->result().outcome == client::RunOnceResult::Outcome::kNotRecorded) {
    return SayCheckEnd(invocation, holding, wrapper, client, *job);
  }
  if (job->result().outcome == client::RunOnceResult::Outcome::kSucceeded) {
    end.kind = exec::RunEnd::Kind::kCommandEnded;  // The record proves that it held the lock.
  }
  return SayEnd(invocation, holding, end, client);
}

// What the namespace says where the command line says nothing.
Status FillFromPolicy(const Invocation& invocation, const HoldingCommand& holding,
                      exec::Wrapper& wrapper, client::Client& client, Patience& patience,
                      client::LockGoal& goal) {
  if (goal.acquire.ttl.has_value() && holding.wait.has_value()) {
    return {};
  }
  const std::string& name = invocation.connection.name_space;
  std::optional<Result<client::NamespaceResult>> answer;
  do {
    wrapper.Interruptible([&] { answer = client.GetNamespace(name.empty() ? "default" : name); });
    if (!answer->ok() && !patience.GoesOn(answer->error())) {
      return answer->error();
    }
  } while (!answer->ok());
  const client::Policy& policy = (*answer)->policy;
  if (!goal.acquire.ttl.has_value()) {
    goal.acquire.ttl = policy.ttl_default.value_or(Seconds(30));
  }
  goal.acquire.wait =
      holding.wait.has_value() ? patience.Left() : policy.wait_max.value_or(Duration::zero());
  return {};
}

// Before anything is held: the command's time begins with the grant.
Status WarnBefore(const Invocation& invocation, const HoldingCommand& holding,
                  exec::Wrapper& wrapper, client::Client& client, Patience& patience) {
  std::optional<Result<std::optional<std::string>>> warning;
  do {
    wrapper.Interruptible([&] { warning = ShortTtlWarning(client, holding.goal.acquire.ttl); });
    if (!warning->ok() && !patience.GoesOn(warning->error())) {
      return warning->error();
    }
  } while (!warning->ok());
  if (warning->value().has_value()) {
    const std::string& text = *warning->value();
    Say(invocation, "warning: " + text, {{"warning", text}});
  }
  return {};
}

exec::Notices NoticesOf(const Invocation& invocation, const HoldingCommand& holding) {
  exec::Notices notices;
  notices.stragglers = [&](std::size_t count) {
    Object object = EndOf(holding, "STRAGGLERS", kOwnershipLost);
    object.push_back({"processes", static_cast<std::uint64_t>(count)});
    Say(invocation, fmt::format("{} processes of the command cannot be killed", count), object);
  };
  notices.leftovers = [&](const exec::Leftovers& leftovers) {
    Object object = EndOf(holding, "LEFTOVERS_STOPPED", leftovers.exit_code);
    object.push_back({"processes", static_cast<std::uint64_t>(leftovers.count)});
    object.push_back({"names", leftovers.names});
    Say(invocation,
        fmt::format("the command has exited; stopping the processes that it left running before {} "
                    "is released: {} (use --leave-daemons to keep them)",
                    ReadableNameOf(holding), leftovers.names),
        object);
  };
  notices.suspended = [&](int signal) {
    Object object = {
        {"outcome", "SUSPENDED"}, {"resource", holding.goal.acquire.resource}, {"signal", signal}};
    Say(invocation,
        fmt::format("the command is suspended (SIG{}), and {} stays locked while it is",
                    sigabbrev_np(signal), ReadableNameOf(holding)),
        object);
  };
  return notices;
}

// Returns whether the lock was refused because the feature level of the service is too low.
bool LacksLevel(const exec::RunEnd& end) {
  return end.kind == exec::RunEnd::Kind::kNotAcquired && end.lock.error.has_value() &&
         NeedsLevel(*end.lock.error);
}

// Returns whether the wait goes on with a new request.
bool KeepsWaiting(const HoldingCommand& holding, const exec::RunEnd& end,
                  const client::JobRun* job) {
  if (end.kind == exec::RunEnd::Kind::kSkipped) {
    return job->result().lock.error.has_value() && job->KeepsWaiting(job->result().lock);
  }
  return end.kind == exec::RunEnd::Kind::kNotAcquired &&
         (job != nullptr ? job->KeepsWaiting(end.lock)
                         : !holding.wait.has_value() && AsksAgain(end.lock, true));
}

// `typed_signal`: that was typed at the terminal and ended it, or 0.
int Run(const Invocation& invocation, const HoldingCommand& holding, exec::Wrapper& wrapper,
        client::Client& client, int& typed_signal) {
  client::LockGoal goal = holding.goal;
  goal.acquire.wait = holding.wait.value_or(Duration::zero());
  const auto job = holding.once.has_value() ? std::make_unique<client::JobRun>(
                                                  client, goal.acquire, *holding.once, holding.wait)
                                            : nullptr;
  if (job != nullptr && !CheckJob(invocation, holding, wrapper, client, *job)) {
    return SayCheckEnd(invocation, holding, wrapper, client, *job);
  }
  Patience patience(job != nullptr ? job->WaitLeft() : holding.wait);
  const auto fail = [&](const Error& error) {
    client::LockUpdate end;
    end.error = error;
    return job != nullptr ? GiveUpJob(invocation, holding, wrapper, client, *job, end)
                          : SayError(invocation, error);
  };
  if (const Status filled = FillFromPolicy(invocation, holding, wrapper, client, patience, goal);
      !filled.ok()) {
    return fail(filled.error());
  }
  const Duration wait_max = holding.wait.has_value() ? Duration::max() : goal.acquire.wait;
  const auto times = StopTimesOf(holding, *goal.acquire.ttl);
  if (!times.ok()) {
    return SayError(invocation, times.error());
  }
  if (const Status warned = WarnBefore(invocation, holding, wrapper, client, patience);
      !warned.ok()) {
    return fail(warned.error());
  }
  goal.stop_time = times->Sum();
  client.SetLinger(goal.stop_time);  // if this process is killed, its command is yet to be stopped
  const exec::Notices notices = NoticesOf(invocation, holding);
  std::optional<LevelNotice> level_notice;
  wrapper.Interruptible(
      [&] { level_notice.emplace(invocation, client, LevelOfLock(goal.acquire)); });
  const auto begin = [&](client::LockCallback on_update) {
    if (job != nullptr) {
      goal.acquire.wait = job->PlanWait(wait_max);
    }
    return client.Lock(goal, level_notice->PrintOnGrant(std::move(on_update)));
  };
  for (bool raised_level = false;;) {
    const exec::RunEnd end = wrapper.Run(
        begin, *times, invocation.connection.timeout.value_or(Seconds(10)), notices, job.get());
    if (LacksLevel(end) && !std::exchange(raised_level, true)) {
      Status raised;
      wrapper.Interruptible(
          [&] { raised = RaiseLevelForLock(invocation, client, goal.acquire, *end.lock.error); });
      if (!raised.ok()) {
        return SayError(invocation, raised.error());
      }
      continue;
    }
    if (!KeepsWaiting(holding, end, job.get())) {
      typed_signal = end.typed_signal;
      return Finish(invocation, holding, wrapper, client, end, job.get());
    }
    if (end.lock.error.has_value()) {
      wrapper.Interruptible([] { std::this_thread::sleep_for(kPauseToAskAgain); });
    }
  }
}

int RunByRedlock(const Invocation& invocation, const HoldingCommand& holding,
                 exec::Wrapper& wrapper, client::Client& client, int& typed_signal) {
  const auto redlock = client.UseRedlock(*holding.redlock);
  const auto times =
      redlock.ok() ? StopTimesOf(holding, *holding.goal.acquire.ttl) : redlock.error();
  if (!times.ok()) {
    return SayError(invocation, times.error());
  }
  client::LockGoal goal = holding.goal;
  goal.acquire.wait = *holding.wait;
  goal.stop_time = times->Sum();
  const bool is_long = LockNameOf(holding).size() > kShortLockNameBytesMax;
  const std::uint32_t level = is_long ? kLongLockNamesLevel : core::KeyMessages::kFirstLevel;
  std::optional<LevelNotice> level_notice;
  wrapper.Interruptible([&] { level_notice.emplace(invocation, client, level); });
  const auto begin = [&](client::LockCallback on_update) {
    return (*redlock)->Lock(goal, level_notice->PrintOnGrant(std::move(on_update)));
  };
  const auto run = [&] {
    return wrapper.Run(begin, *times, 2 * holding.redlock->master_timeout,
                       NoticesOf(invocation, holding));
  };
  exec::RunEnd end = run();
  if (LacksLevel(end)) {
    Status raised;
    wrapper.Interruptible([&] { raised = RaiseLevel(invocation, client, level, *end.lock.error); });
    if (!raised.ok()) {
      return SayError(invocation, raised.error().WithContext(
                                      fmt::format("tokens for Redlock{} need feature level {}",
                                                  is_long ? " with long keys" : "", level)));
    }
    end = run();
  }
  typed_signal = end.typed_signal;
  return SayEnd(invocation, holding, end, client);
}

// An agent releases the lock of a killed wrapper when its command must have stopped. The supervisor
// knows when it has.
std::function<void(const std::string&)> ReleaseAtAgent(Connection connection,
                                                       const HoldingCommand& holding) {
  constexpr Duration kTriedFor = Seconds(1);
  if (holding.redlock.has_value() || connection.endpoints.empty() ||
      !connection.endpoints.front().starts_with("unix:")) {
    return {};
  }
  connection.timeout = kTriedFor;
  return [connection, resource = holding.goal.acquire.resource](const std::string& lease_id) {
    if (const auto client = Connect(connection); client.ok()) {
      std::ignore =
          (*client)->Release({.namespace_name = {}, .resource = resource, .lease_id = lease_id});
    }
  };
}

int RunSupervised(const Invocation& invocation, const HoldingCommand& holding, int& typed_signal) {
  auto wrapper =
      exec::Wrapper::Create({.words = holding.command,
                             .resource = holding.goal.acquire.resource,
                             .fence_name = FenceNameOfKey(KeyOfLockName(LockNameOf(holding))),
                             .is_shared = holding.goal.acquire.is_shared(),
                             .spares_leftovers = holding.leave_daemons,
                             .when_orphaned = ReleaseAtAgent(invocation.connection, holding)});
  if (!wrapper.ok()) {
    return SayError(invocation, wrapper.error());
  }
  const auto client = Connect(invocation.connection, Purpose::kLease);
  const auto run = holding.redlock.has_value() ? RunByRedlock : Run;
  return client.ok() ? run(invocation, holding, **wrapper, **client, typed_signal)
                     : SayError(invocation, client.error());
}

}  // namespace

int SayError(const Invocation& invocation, const Error& error) {
  const bool unknown = error.code == ErrorCode::kUnknownOutcome;
  std::string sentence = error.message;
  if (!error.field.empty()) {
    sentence += fmt::format(" (field={}, limit={})", error.field, error.limit);
  }
  if (unknown) {
    sentence += "; the command was not run, so it is safe to retry";
  }
  Say(invocation, sentence, ErrorAnswer(error));
  return ExitCodeOf(error);
}

const char* const kCommandExits =
    "Otherwise the exit code is the command's own, or 126 if it cannot be run, 127 if it\n"
    "was not found, and 128 + n if signal n ended it or arrived before the lock was acquired.\n"
    "When the code comes from holdfast, a message on standard error explains it.\n";

int RunHolding(const Invocation& invocation, const HoldingCommand& holding) {
  if (holding.command.empty()) {
    return SayError(invocation,
                    InvalidArgument("command", "a program after --",
                                    "no command was given; usage: holdfast lock NAME -- COMMAND"));
  }
  if (holding.conflict_exit_code.value_or(0) > kHighestExitCode) {
    return SayError(invocation, InvalidArgument("conflict_exit_code", "0 to 255",
                                                fmt::format("conflict_exit_code is {}",
                                                            *holding.conflict_exit_code)));
  }
  int typed_signal = 0;
  const int code = RunSupervised(invocation, holding, typed_signal);
  if (typed_signal != 0) {
    exec::DieOf(typed_signal);  // a shell that runs a script ends it then, as for any program
  }
  return code;
}

}  // namespace holdfast::cli
