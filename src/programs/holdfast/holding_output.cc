#include "programs/holdfast/holding_output.h"

#include <chrono>
#include <cstring>
#include <system_error>

#include <absl/time/clock.h>
#include <fmt/format.h>

#include "common/base/lock_name.h"
#include "common/base/time_text.h"
#include "programs/holdfast/answers.h"

namespace holdfast::cli {
namespace {

// For people the sentence, for programs the object.
void Say(const Invocation& invocation, const std::string& sentence, const Object& object) {
  PrintNotice(invocation.format, sentence, object);
}

std::string ReadableNameOf(const HoldingCommand& holding) {
  return ReadableLockName(LockNameOf(holding));
}

Object EndOf(const HoldingCommand& holding, const char* outcome, int exit_code) {
  return {
      {"outcome", outcome}, {"resource", holding.goal.acquire.resource}, {"exit_code", exit_code}};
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

}  // namespace

std::string LockNameOf(const HoldingCommand& holding) {
  const std::string& resource = holding.goal.acquire.resource;
  return holding.redlock.has_value() ? LockNameOfKey(resource) : resource;
}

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

}  // namespace holdfast::cli
