// The methods of Client for jobs that run once, with their messages.
#include "holdfast/run_once.h"

#include <algorithm>
#include <iterator>

#include "client/library/client_impl.h"
#include "client/library/decode_parts.h"
#include "client/library/job_run.h"
#include "common/base/periodic.h"
#include "common/base/status_macros.h"
#include "holdfast/v1/locks.pb.h"

namespace holdfast::client {
namespace {

template <typename Message>
DoneRun DoneRunOf(const Message& from) {
  return {from.key(), from.owner(), from.fencing_token(), TimeOf(from.succeeded_at())};
}

// `sent` is the time of the attempt that got this response.
Result<CheckRunResult> DecodeCheck(std::string_view body, BootTime sent) {
  v1::CheckRunResponse from;
  if (!Parse(body, from) || from.outcome_case() == v1::CheckRunResponse::OUTCOME_NOT_SET) {
    return Unreadable("CheckRun");
  }
  if (from.has_done()) {
    return CheckRunResult(DoneRunOf(from.done()));
  }
  if (from.has_refused()) {
    return CheckRunResult(RefusalOf(from.refused()));
  }
  DueRun due{from.has_missed() ? from.missed().key() : from.due().key(),
             DurationOf(from.due().remember())};
  if (from.has_missed() || from.due().has_time_left()) {
    due.missed_at = sent + BoundedWait(DurationOf(from.due().time_left()));
  }
  return due.key.empty() ? Unreadable("CheckRun") : Result<CheckRunResult>(std::move(due));
}

Result<CheckRunResult> DecodeCheckRun(std::string_view body) {
  return DecodeCheck(body, {});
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

Result<SearchPage<RunRecord>> DecodeRuns(std::string_view body) {
  v1::ListRunsResponse from;
  if (!Parse(body, from)) {
    return Unreadable("ListRuns");
  }
  SearchPage<RunRecord> page{{}, from.next_page_token()};
  std::transform(from.runs().begin(), from.runs().end(), std::back_inserter(page.rows),
                 RunRecordOf);
  return page;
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
  if (work.stop_token().stop_requested()) {
    run.SkipRecord("it had been told to stop");
  } else {
    run.Record(lease_id, [&work] { return !work.stop_token().stop_requested(); });
  }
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

// Returns the longest wait of one acquire, which only matters if the caller's own has no limit.
Result<Duration> LongestWait(Client& client, const RunOnceGoal& goal, const std::string& name) {
  if (goal.wait.has_value()) {
    return Duration::max();
  }
  HF_ASSIGN_OR_RETURN(const NamespaceResult found,
                      client.GetNamespace(name.empty() ? "default" : name));
  return found.policy.wait_max.value_or(Duration::zero());
}

}  // namespace

RunRecord RunRecordOf(const v1::Run& from) {
  return {from.resource(), DoneRunOf(from), DurationOf(from.remaining())};
}

Result<CheckRunResult> Client::CheckPeriod(const std::string& resource, const Once& once,
                                           Duration elapsed, const std::string& namespace_name,
                                           const std::stop_token& stop) {
  if (!once.key.empty() || once.remember != Duration::zero()) {
    return InvalidArgument(once.key.empty() ? "remember" : "key", "absent with a period",
                           "a run has either a period, or a key and remember");
  }
  v1::CheckPeriodRequest to;
  to.set_namespace_(impl_->NamespaceOr(namespace_name));
  to.set_resource(resource);
  WriteDuration(once.period, *to.mutable_period());
  to.set_calendar(static_cast<v1::CheckPeriodRequest::Calendar>(once.calendar));
  to.set_time_zone(once.time_zone);
  const BootTime began = impl_->runner.Now() - elapsed;
  const auto make = [&](BootTime now) {
    WriteDuration(now - began, *to.mutable_elapsed());
    return Expecting<v1::CheckRunResponse>(Raw("/holdfast.v1.Locks/CheckPeriod", to), resource);
  };
  const auto answer =
      impl_->Wait(Repeat::kRead, {.stop = stop, .makes_each_attempt = true}, make, {});
  if (answer.ok()) {
    return DecodeCheck(answer->body, answer->timing.sent);
  }
  return answer.error();
}

Result<CheckRunResult> Client::CheckRun(const std::string& resource, const Once& once,
                                        const std::string& namespace_name,
                                        const std::stop_token& stop) {
  v1::CheckRunRequest to;
  to.set_namespace_(impl_->NamespaceOr(namespace_name));
  to.set_resource(resource);
  to.set_key(once.key);
  WriteDuration(once.remember, *to.mutable_remember());
  WriteDuration(once.period, *to.mutable_period());
  return impl_->Ask(
      Repeat::kRead,
      Expecting<v1::CheckRunResponse>(Raw("/holdfast.v1.Locks/CheckRun", to), resource),
      DecodeCheckRun, Duration::max(), stop);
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

Result<SearchPage<RunRecord>> Client::ListRuns(const RunSearch& search) {
  v1::ListRunsRequest to;
  to.set_namespace_(impl_->NamespaceOr(search.namespace_name));
  to.set_prefix(search.prefix);
  to.set_last_only(search.last_only);
  to.set_page_size(search.page_size);
  to.set_page_token(search.page_token);
  return impl_->Ask(Repeat::kRead, Raw("/holdfast.v1.Locks/ListRuns", to), DecodeRuns);
}

Status Client::ForgetRun(const std::string& resource, const std::string& key,
                         const std::string& reason, const std::string& namespace_name) {
  v1::ForgetRunRequest to;
  to.set_namespace_(impl_->NamespaceOr(namespace_name));
  to.set_resource(resource);
  to.set_key(key);
  to.set_reason(reason);
  // A second attempt could delete the record of the run that the first one has allowed.
  const auto make = [&](BootTime /*now*/) {
    return Expecting<v1::ForgetRunResponse>(Raw("/holdfast.v1.Locks/ForgetRun", to), resource);
  };
  const auto answer = impl_->Wait(Repeat::kOnce, {}, make, {});
  return answer.ok() ? Status() : answer.error();
}

RunOnceResult Client::RunOnce(const RunOnceGoal& goal, const Job& job,
                              const std::stop_token& stop) {
  JobRun run(*this, goal.lock.acquire, goal.once, goal.wait, stop);
  bool is_due = false;
  const auto attempt = [&] {
    is_due = is_due || run.Check();
    RunOnceResult result = run.result();
    if (!is_due) {
      return result;
    }
    LockGoal lock = goal.lock;
    const auto wait_max = LongestWait(*this, goal, impl_->NamespaceOr(lock.acquire.namespace_name));
    if (!wait_max.ok()) {
      result.lock.error = wait_max.error();
      return result;
    }
    lock.acquire.wait = run.PlanWait(*wait_max);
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
    return result;
  };
  for (;; SleepUnlessStopped(stop, kRequeuePause)) {
    RunOnceResult result = attempt();
    if (result.outcome != RunOnceResult::Outcome::kNotRun) {
      return result;
    }
    if (!run.KeepsWaiting(result.lock)) {
      run.GiveUp(std::move(result.lock));
      return run.result();
    }
  }
}

}  // namespace holdfast::client
