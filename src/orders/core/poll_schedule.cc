// The polling rates of the leader and of followers.
#include "orders/core/poll_schedule.h"

namespace holdfast::orders {

PollSchedule::PollSchedule(Duration interval, Environment& env, Peers* peers)
    : interval_(interval), env_(env), peers_(peers) {
  HF_CHECK(interval > Duration(0), "the polling interval is positive");
}

Task<Duration> PollSchedule::WaitForNextPoll(Duration every, bool more_work) {
  constexpr int kFollowerSlowdown = 10;
  constexpr Duration kFollowerOverdue = Seconds(30);
  const Duration pause = more_work ? Duration(0) : every;
  for (int pauses = more_work ? 1 : kFollowerSlowdown; pauses > 0; --pauses) {
    co_await env_.Pause(pause);
    if (IsLeader()) {
      co_return Duration(0);
    }
  }
  co_return kFollowerOverdue;
}

}  // namespace holdfast::orders
