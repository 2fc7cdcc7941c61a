// The timer queue of the session proxy.
#include "agent/sessions/timers.h"

#include <algorithm>

#include "common/base/check.h"

namespace holdfast::sessions {

Duration Timers::AdvanceTo(BootTime time) {
  const BootTime before = std::exchange(now_, std::max(now_, time));
  return now_ - before;
}

void Timers::WakeAt(const Id128& id, BootTime at) {
  if (const auto old = by_id_.find(id); old != by_id_.end()) {
    by_time_.erase({old->second, id});
    by_id_.erase(old);
  }
  if (at != kNever) {
    by_time_.emplace(at, id);
    by_id_.emplace(id, at);
  }
  HF_CHECK(by_time_.size() == by_id_.size(), "every timer is in both indexes");
}

std::optional<Id128> Timers::PopDue() {
  if (by_time_.empty() || by_time_.begin()->first > now_) {
    return std::nullopt;
  }
  const Id128 id = by_time_.begin()->second;
  WakeAt(id, kNever);
  return id;
}

void Timers::WakeWhenLinked(const Id128& id) {
  // A request that waits for a release to reach the service stops waiting when there is no link.
  if (waiting_for_link_.insert(id).second) {
    RetryDeferred();
  }
}

void Timers::OnLinkUp() {
  for (const Id128& id : std::exchange(waiting_for_link_, {})) {
    WakeNow(id);
  }
}

void Timers::Cancel(const Id128& id) {
  WakeAt(id, kNever);
  waiting_for_link_.erase(id);
}

void Timers::RetryDeferredAt(BootTime at) {
  HF_CHECK(at > now_, "a timed retry lies in the future, or the retry loop would not end");
  retry_at_ = std::min(retry_at_, at);
}

bool Timers::TakeRetry() {
  if (now_ >= retry_at_) {
    retry_at_ = kNever;
    retry_ = true;
  }
  return std::exchange(retry_, false);
}

BootTime Timers::NextWake() const {
  return by_time_.empty() ? retry_at_ : std::min(retry_at_, by_time_.begin()->first);
}

}  // namespace holdfast::sessions
