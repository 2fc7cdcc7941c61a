// The methods of Client for jobs that run once, with their messages.
#include "holdfast/run_once.h"

#include "client/library/client_impl.h"
#include "client/library/decode_parts.h"
#include "client/library/job_run.h"
#include "holdfast/v1/locks.pb.h"

namespace holdfast::client {
namespace {

Result<CheckRunResult> DecodeCheckRun(std::string_view body) {
  v1::CheckRunResponse from;
  if (!Parse(body, from) || from.outcome_case() == v1::CheckRunResponse::OUTCOME_NOT_SET) {
    return Unreadable("CheckRun");
  }
  if (from.has_done()) {
    const v1::CheckRunResponse::Done& done = from.done();
    return CheckRunResult(
        DoneRun{done.key(), done.owner(), done.fencing_token(), TimeOf(done.succeeded_at())});
  }
  if (from.has_due()) {
    return CheckRunResult(DueRun{from.due().key(), DurationOf(from.due().remember())});
  }
  return CheckRunResult(RefusalOf(from.refused()));
}

Result<RecordRunResult> DecodeRecordRun(std::string_view body) {
  v1::RecordRunResponse from;
  if (!Parse(body, from)) {
    return Unreadable("RecordRun");
  }
  return RecordRunResult{
      from.recorded(), EnumOrUnspecified(from.cause(), Cause::kRevoking),
      from.has_refused() ? std::optional(RefusalOf(from.refused())) : std::nullopt};
}

// Returns the outcome, unless `run` has it.
std::optional<RunOnceResult::Outcome> RunUnderLock(Work& work, const std::string& lease_id,
                                                   JobRun& run, const Job& job) {
  if (!run.Check()) {
    return std::nullopt;
  }
  const bool succeeded = work.EnsureHeld() && job(work, run.result().key);
  if (!work.EnsureHeld()) {
    return RunOnceResult::Outcome::kLost;
  }
  if (!succeeded) {
    return RunOnceResult::Outcome::kFailed;
  }
  run.Record(lease_id, [&work] { return !work.stop_token().stop_requested(); });
  return std::nullopt;
}

// Combines the end of a hold with what `run` knows, which counts only if the lock was held.
RunOnceResult ResultOf(const JobRun& run, LockUpdate end, bool was_held) {
  RunOnceResult result = run.result();
  if (was_held) {
    end.error = result.lock.error.has_value() ? result.lock.error : end.error;
    end.refusal = result.lock.refusal;
  } else if (end.state == LockState::kLost) {
    result.outcome = RunOnceResult::Outcome::kLost;
  } else if (!end.refusal.has_value() && !end.error.has_value()) {
    end.refusal.emplace().code = RefusalCode::kCancelled;  // The stop came just after the grant.
  }
  result.lock = std::move(end);
  return result;
}

// Returns whether a caller that waits without a limit requests the lock again.
bool KeepsWaiting(const RunOnceResult& result) {
  const LockUpdate& end = result.lock;
  return result.outcome == RunOnceResult::Outcome::kNotRun && !IsDeliberate(end.cause) &&
         (AsksAgain(end, /*asked_before=*/true) ||
          (end.error.has_value() && IsTemporary(*end.error)));
}

}  // namespace

Result<CheckRunResult> Client::CheckRun(const std::string& resource, const Once& once,
                                        const std::string& namespace_name,
                                        const std::stop_token& stop) {
  v1::CheckRunRequest to;
  to.set_namespace_(impl_->NamespaceOr(namespace_name));
  to.set_resource(resource);
  to.set_key(once.key);
  WriteDuration(once.remember, *to.mutable_remember());
  WriteDuration(once.period, *to.mutable_period());
  auto result =
      impl_->Ask(Repeat::kRead,
                 Expecting<v1::CheckRunResponse>(Raw("/holdfast.v1.Locks/CheckRun", to), resource),
                 DecodeCheckRun, Duration::max(), stop);
  if (!result.ok() && result.error().code == ErrorCode::kUnsupported) {
    return result.error().WithContext(
        "a job that runs once needs feature level 6, and servers and agents newer than 0.2.0");
  }
  return result;
}

Result<RecordRunResult> Client::RecordRun(const std::string& resource, const std::string& lease_id,
                                          const DueRun& run, const std::string& namespace_name) {
  v1::RecordRunRequest to;
  to.set_namespace_(impl_->NamespaceOr(namespace_name));
  to.set_resource(resource);
  to.set_lease_id(lease_id);
  to.set_key(run.key);
  WriteDuration(run.remember, *to.mutable_remember());
  return impl_->Ask(
      Repeat::kIdempotent,
      Expecting<v1::RecordRunResponse>(Raw("/holdfast.v1.Locks/RecordRun", to), resource),
      DecodeRecordRun);
}

RunOnceResult Client::RunOnce(const RunOnceGoal& goal, const Job& job,
                              const std::stop_token& stop) {
  JobRun run(*this, goal.lock.acquire, goal.once, stop);
  if (!run.Check()) {
    return run.result();
  }
  RunOnceResult result = run.result();
  LockGoal lock = goal.lock;
  lock.acquire.wait = goal.wait.value_or(Duration::zero());
  if (!goal.wait.has_value()) {
    const std::string name = impl_->NamespaceOr(lock.acquire.namespace_name);
    const auto found = GetNamespace(name.empty() ? "default" : name);
    if (!found.ok()) {
      result.lock.error = found.error();
      return result;
    }
    lock.acquire.wait = found->policy.wait_max.value_or(Duration::zero());
  }
  do {
    const std::unique_ptr<Hold> hold = Lock(lock);
    const std::stop_callback on_stop(stop, [&hold] { hold->Release(); });
    const LockUpdate acquired = hold->WaitUntilAcquired();
    std::optional<Work> work = hold->BeginWork();
    const bool was_held = work.has_value();
    const auto outcome =
        was_held ? RunUnderLock(*work, acquired.grant->lease_id, run, job) : std::nullopt;
    work.reset();
    result = ResultOf(run, Impl::EndHold(*this, *hold, lock), was_held);
    result.outcome = outcome.value_or(result.outcome);
  } while (!goal.wait.has_value() && !stop.stop_requested() && KeepsWaiting(result));
  const bool was_refused =
      result.lock.state == LockState::kNotAcquired && result.lock.refusal.has_value();
  return was_refused && run.CheckAfterRefusal() ? run.result() : result;
}

}  // namespace holdfast::client
