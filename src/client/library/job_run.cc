#include "client/library/job_run.h"

#include <thread>
#include <utility>

#include "client/library/lost_place.h"
#include "client/library/sharing.h"
#include "common/base/check.h"
#include "common/base/clock.h"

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

JobRun::JobRun(Client& client, AcquireRequest lock, Once once, std::stop_token stop)
    : client_(client), lock_(std::move(lock)), once_(std::move(once)), stop_(std::move(stop)) {
  result_.lock.state = LockState::kNotAcquired;
  result_.lock.resource = lock_.resource;
}

bool JobRun::Check() {
  if (once_.period != Duration::zero() && !once_.key.empty() && due_.key.empty()) {
    result_.lock.error =
        InvalidArgument("key", "absent with a period", "a run has either a period or a key");
    return false;
  }
  if (const Status valid = RequireExclusive(lock_, "a job that runs once"); !valid.ok()) {
    result_.lock.error = valid.error();
    return false;
  }
  if (!lock_.request_id.empty()) {
    result_.lock.error =
        InvalidArgument("request_id", "empty",
                        "a job that runs once may need several requests, which get their own IDs");
    return false;
  }
  const auto answer = client_.CheckRun(lock_.resource, once_, lock_.namespace_name, stop_);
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
    result_.key = due_.key;
    if (once_.key.empty()) {
      once_.key = due_.key;  // Later checks also ask about the period in which the caller came.
    }
    return true;
  }
  return false;
}

bool JobRun::CheckAfterRefusal() {
  return !Check() && result_.done.has_value();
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
