// Decides when a service next polls the store for background work.
#pragma once

#include "orders/core/environment.h"

namespace holdfast::orders {

// The leader polls at every interval. A follower polls rarely, and only for records that the leader
// should have handled long ago, because an elected leader may be unable to reach the store.
class PollSchedule {
 public:
  // `peers` is null for a service that runs alone, which is always the leader.
  PollSchedule(Duration interval, Environment& env, Peers* peers);

  // Returns the configured polling interval.
  Duration interval() const { return interval_; }
  bool IsLeader() { return peers_ == nullptr || peers_->IsLeader(); }
  // Waits for the next poll of a loop that runs `every` so often, and returns how long a record
  // must be overdue for this service to handle it. With `more_work` there is no pause.
  Task<Duration> WaitForNextPoll(Duration every, bool more_work);

 private:
  const Duration interval_;
  Environment& env_;
  Peers* const peers_;
};

}  // namespace holdfast::orders
