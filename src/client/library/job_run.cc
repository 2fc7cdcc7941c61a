#include "client/library/job_run.h"

#include <thread>
#include <utility>

#include "client/library/lost_place.h"
#include "client/library/sharing.h"
#include "common/base/check.h"
#include "common/base/clock.h"
#include "common/base/errors.h"
#include "common/base/status_macros.h"

namespace holdfast::client {
namespace {

constexpr Duration kRecordTimeout = Seconds(60);

std::string WhyNotRecorded(const Result<RecordRunResult>& answer) {
  if (!answer.ok()) {
    return answer.error().message;
  }
  return answer->refusal.has_value()
             ? "a limit was reached: " + answer->refusal->limit
             : std::string("the lock was lost (") + Name(answer->cause) + ")";
}

}  // namespace

JobRun::JobRun(Client& client, AcquireRequest lock, Once once, std::optional<Duration> wait,
               std::stop_token stop)
    : client_(client),
      lock_(std::move(lock)),
      call_(std::move(once), wait, BootNow()),
      stop_(std::move(stop)) {
  result_.lock.state = LockState::kNotAcquired;
  result_.lock.resource = lock_.resource;
}

Status JobRun::Validate() const {
  if (!lock_.request_id.empty()) {
    return InvalidArgument(
        "request_id", "empty",
        "a job that runs once may need several requests, which get their own IDs");
  }
  if (call_.once().calendar == Calendar::kNone && !call_.once().time_zone.empty()) {
    return InvalidArgument("time_zone", "given together with a calendar",
                           "a time zone needs a day, week or month of the calendar");
  }
  return RequireExclusive(lock_, "a job that runs once");
}

Result<CheckRunResult> JobRun::SendCheck() {
  HF_RETURN_IF_ERROR(Validate());
  const Once& once = call_.once();
  if (once.is_periodic()) {
    return client_.CheckPeriod(lock_.resource, once, call_.Elapsed(BootNow()), lock_.namespace_name,
                               stop_);
  }
  return client_.CheckRun(lock_.resource, once, lock_.namespace_name, stop_);
}

bool JobRun::Check() {
  const Result<CheckRunResult> answer = SendCheck();
  result_.lock.error.reset();
  result_.lock.refusal.reset();
  if (stop_.stop_requested()) {
    result_.lock.refusal.emplace().code = RefusalCode::kCancelled;
  } else if (!answer.ok()) {
    result_.lock.error = answer.error();
  } else if (const auto* refusal = std::get_if<Refusal>(&*answer)) {
    result_.lock.refusal = *refusal;
  } else if (const auto* done = std::get_if<DoneRun>(&*answer)) {
    result_.outcome = RunOnceResult::Outcome::kAlreadyDone;
    result_.key = done->key;
    result_.done = *done;
  } else {
    due_ = std::get<DueRun>(*answer);
    call_.RecordDue(due_);
    result_.key = due_.key;
    result_.missed = call_.IsMissed(BootNow());
    if (result_.missed) {
      result_.lock.refusal.emplace().code = RefusalCode::kWaitTimeout;
    }
    return !result_.missed;
  }
  return false;
}

std::optional<Duration> JobRun::WaitLeft() const {
  return call_.WaitLeft(BootNow());
}

Duration JobRun::PlanWait(Duration wait_max) {
  const std::optional<Duration> left = WaitLeft();
  is_last_wait_ = left.has_value() && *left <= wait_max;
  return is_last_wait_ ? *left : wait_max;
}

bool JobRun::KeepsWaiting(const LockUpdate& end) const {
  if (result_.missed || stop_.stop_requested() || IsDeliberate(end.cause) ||
      WaitLeft() == Duration::zero()) {
    return false;
  }
  if (end.refusal.has_value() && end.refusal->code == RefusalCode::kWaitTimeout) {
    return !is_last_wait_;
  }
  // Without a refusal or an error, the process was paused until its grant had expired.
  return end.refusal.has_value() ? AsksAgain(end, /*asked_before=*/true)
                                 : !end.error.has_value() || IsTemporary(*end.error);
}

void JobRun::GiveUp(LockUpdate end) {
  if (result_.missed ||
      (end.refusal.has_value() && !due_.key.empty() && !Check() && result_.done.has_value())) {
    return;
  }
  const bool has_timed_out = end.refusal.has_value()
                                 ? end.refusal->code == RefusalCode::kWaitTimeout
                                 : !end.error.has_value() || IsTemporary(*end.error);
  result_.missed =
      result_.missed || (has_timed_out && !IsDeliberate(end.cause) && call_.WaitsUntilMissed());
  result_.lock = std::move(end);
}

void JobRun::Record(const std::string& lease_id, const std::function<bool()>& may_retry) {
  HF_CHECK(!due_.key.empty() && !result_.done.has_value(), "only a job that was due is recorded");
  const BootTime give_up = BootNow() + kRecordTimeout;
  const auto send = [&] {
    return client_.RecordRun(lock_.resource, lease_id, due_, lock_.namespace_name);
  };
  Result<RecordRunResult> answer = send();
  while (!answer.ok() && IsTemporary(answer.error()) && BootNow() < give_up && may_retry()) {
    std::this_thread::sleep_for(kRequeuePause);
    answer = send();
  }
  if (answer.ok() && answer->recorded) {
    result_.outcome = RunOnceResult::Outcome::kSucceeded;
    return;
  }
  result_.lock.cause = answer.ok() ? answer->cause : Cause::kUnspecified;
  SkipRecord(WhyNotRecorded(answer));
}

void JobRun::SkipRecord(const std::string& reason) {
  result_.outcome = RunOnceResult::Outcome::kNotRecorded;
  result_.lock.error =
      MakeError(ErrorCode::kUnknownOutcome,
                "the job reported a success that was not recorded, so it may run again: " + reason);
}

}  // namespace holdfast::client
