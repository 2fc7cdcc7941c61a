#include "client/library/run_call.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "client/library/call.h"
#include "common/base/check.h"
#include "common/base/planted.h"

namespace holdfast::client {
namespace {

// A record lasts for two periods, so none can expire within one period of the call's beginning.
// This limit applies until the service names a later one.
Duration LengthOfPeriod(const Once& once) {
  switch (once.calendar) {
    case Calendar::kDay:
      return std::chrono::days(1);
    case Calendar::kWeek:
      return std::chrono::days(7);
    case Calendar::kMonth:
      return std::chrono::days(31);
    case Calendar::kNone:
      break;
  }
  return BoundedWait(once.period);
}

}  // namespace

RunCall::RunCall(Once once, std::optional<Duration> wait, BootTime now)
    : once_(std::move(once)),
      began_(now),
      wait_ends_(wait.has_value() ? now + BoundedWait(*wait) : kNever),
      missed_at_(once_.is_periodic() ? now + LengthOfPeriod(once_) : kNever) {}

void RunCall::RecordDue(const DueRun& due) {
  HF_CHECK(!due.key.empty(), "a job is due under a key");
  missed_at_ = Planted(Bug::kCallerOutwaitsRecord) ? kNever : due.missed_at.value_or(missed_at_);
  if (Planted(Bug::kTakeoverUsesNextPeriod) && once_.period != Duration{}) {
    once_.key = due.key;
    return;
  }
  once_ = {.key = due.key, .remember = due.remember};
}

std::optional<Duration> RunCall::WaitLeft(BootTime now) const {
  const BootTime end = std::min(wait_ends_, missed_at_);
  return end == kNever ? std::nullopt : std::optional(std::max(end - now, Duration{}));
}

}  // namespace holdfast::client
