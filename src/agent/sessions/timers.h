// The current time of the session proxy, and the work that is waiting for something.
//
// Every lock and session has at most one timer, under its id. When the timer fires, the owner of
// that object derives the next step from the object's state, so a spurious wake-up is harmless. An
// object can also wait for a link to the service instead of for a time. Deferred requests share one
// flag, which anything sets that might let one of them proceed. Not thread-safe.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <utility>

#include "agent/sessions/session_lease.h"
#include "common/base/id.h"
#include "common/base/time.h"

namespace holdfast::sessions {

class Timers {
 public:
  explicit Timers(BootTime start) : now_(start) {}

  // The time at which the current input is handled.
  BootTime now() const { return now_; }
  // Moves the time forward, never backward. Returns by how much.
  Duration AdvanceTo(BootTime time);

  // Replaces the timer of `id`. kNever removes it.
  void WakeAt(const Id128& id, BootTime at);
  void WakeNow(const Id128& id) { WakeAt(id, now_); }
  // Removes the earliest timer that is due and returns its id. Ties go to the smaller id.
  std::optional<Id128> PopDue();

  // Wakes `id` at the next OnLinkUp, in addition to its timer.
  void WakeWhenLinked(const Id128& id);
  bool IsWaitingForLink(const Id128& id) const { return waiting_for_link_.contains(id); }
  void OnLinkUp();

  // Removes the timer of `id` and its wait for a link.
  void Cancel(const Id128& id);

  // Asks for the deferred requests to be tried again, now or at the given time.
  void RetryDeferred() { retry_ = true; }
  void RetryDeferredAt(BootTime at);
  // Returns whether such a retry is due, and clears it.
  bool TakeRetry();

  // Returns the time of the earliest timer or timed retry, or kNever.
  BootTime NextWake() const;

 private:
  BootTime now_;
  std::set<std::pair<BootTime, Id128>> by_time_;
  std::map<Id128, BootTime> by_id_;
  std::set<Id128> waiting_for_link_;
  bool retry_ = false;
  BootTime retry_at_ = kNever;
};

}  // namespace holdfast::sessions
