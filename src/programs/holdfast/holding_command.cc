#include "programs/holdfast/holding_command.h"

#include <algorithm>
#include <csignal>
#include <memory>
#include <thread>
#include <utility>

#include <fmt/format.h>

#include "client/connect/service.h"
#include "client/exec/wrapper.h"
#include "client/library/lost_place.h"
#include "common/base/lock_name.h"
#include "programs/holdfast/holding_output.h"
#include "programs/holdfast/ttl_warning.h"
#include "service/core/runs/messages.h"

namespace holdfast::cli {
namespace {

constexpr Duration kLongestGrace = Seconds(5);
constexpr std::uint64_t kHighestExitCode = 255;
static_assert(exec::ToSupervisor::kRunKeySize > core::kRunKeyBytesMax);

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

// Reports a call that ends without having held the lock with its job due.
int GiveUpJob(const Invocation& invocation, const HoldingCommand& holding, exec::Wrapper& wrapper,
              const client::Client& client, client::JobRun& job, client::LockUpdate end) {
  wrapper.Interruptible([&] { job.GiveUp(std::move(end)); });
  return job.result().missed || job.result().done.has_value()
             ? SayJobEnd(invocation, holding, job.result(), client)
             : SayNotAcquired(invocation, holding, job.result().lock, client.LastHome());
}

// Makes the first check of a job, so that one which is done needs no lock.
bool CheckJob(exec::Wrapper& wrapper, client::JobRun& job) {
  Patience patience(job.WaitLeft());
  bool is_due = false;
  do {
    wrapper.Interruptible([&] { is_due = job.Check(); });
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
    PrintNotice(invocation.format, "warning: " + text, {{"warning", text}});
  }
  return {};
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
  if (job != nullptr && !CheckJob(wrapper, *job)) {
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
  const auto begin = [&](client::LockCallback on_update) {
    if (job != nullptr) {
      goal.acquire.wait = job->PlanWait(wait_max);
    }
    return client.Lock(goal, std::move(on_update));
  };
  while (true) {
    const exec::RunEnd end = wrapper.Run(
        begin, *times, invocation.connection.timeout.value_or(Seconds(10)), notices, job.get());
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
  const auto begin = [&](client::LockCallback on_update) {
    return (*redlock)->Lock(goal, std::move(on_update));
  };
  const exec::RunEnd end = wrapper.Run(begin, *times, 2 * holding.redlock->master_timeout,
                                       NoticesOf(invocation, holding));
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
