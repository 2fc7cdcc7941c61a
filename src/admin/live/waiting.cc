#include "admin/live/waiting.h"

#include <thread>

#include "admin/plan/change.h"
#include "common/base/clock.h"
#include "common/base/errors.h"

namespace holdfast::admin {

Pacer::Pacer(Notify notify) : notify_(std::move(notify)), noticed_at_(BootNow()) {}

void Pacer::Pause(const std::string& reason) {
  constexpr Duration kNoticeInterval = Seconds(10);
  if (const BootTime now = BootNow(); reason != noticed_ && now - noticed_at_ >= kNoticeInterval) {
    notify_({"waiting, because " + reason, {{"waiting", reason}}});
    noticed_ = reason;
    noticed_at_ = now;
  }
  std::this_thread::sleep_for(Change::kPause);
}

Status WaitUntil(const Notify& notify, Duration timeout,
                 const std::function<std::string()>& why_not) {
  const BootTime began = BootNow();
  Pacer pacer(notify);
  for (std::string reason = why_not(); !reason.empty(); reason = why_not()) {
    if (BootNow() - began >= timeout) {
      return DeadlineExceededError(DescribeLateness(timeout, reason));
    }
    pacer.Pause(reason);
  }
  return {};
}

}  // namespace holdfast::admin
