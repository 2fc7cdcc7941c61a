// Tests that lookups are bounded, and that a flood does not starve a real pool.
#include "agent/limiter/lookup_queue.h"

#include <gtest/gtest.h>

namespace holdfast::agent {
namespace {

TEST(LookupQueue, ANameThatWasTurnedAwayOvertakesAFlood) {
  LookupQueue queue;
  const BootTime now{Seconds(9)};
  std::size_t accepted = 0;
  std::size_t started = 0;
  for (int i = 0; i < 10'000; ++i) {
    accepted += queue.Request(std::to_string(i), now) ? 1 : 0;
    started += queue.Next(now).has_value() ? 1 : 0;
  }
  EXPECT_EQ(started, LookupQueue::kInFlightMax);
  EXPECT_EQ(accepted, LookupQueue::kInFlightMax + LookupQueue::kQueuedMax);
  EXPECT_TRUE(queue.Request("0", now)) << "it is in flight";
  EXPECT_FALSE(queue.Request("real", now));
  EXPECT_TRUE(queue.Request("real", now));
  queue.OnDone("0", true, now);
  EXPECT_EQ(queue.Next(now), "real");
}

TEST(LookupQueue, SilenceLastsUntilAResponseOrAPause) {
  LookupQueue queue;
  const BootTime start{Seconds(9)};
  const auto look_up = [&](const std::string& name, Duration at) {
    queue.Request(name, start + at);
    EXPECT_EQ(queue.Next(start + at), name);
  };
  look_up("a", {});
  queue.OnDone("a", false, start + Seconds(2));
  look_up("b", Millis(2500));
  EXPECT_EQ(queue.SilentSince(start + Seconds(4)), start);
  queue.OnDone("b", false, start + Seconds(4));
  EXPECT_EQ(queue.SilentSince(start + Seconds(5)), start + Seconds(5));
  look_up("c", Seconds(5));
  queue.OnDone("c", true, start + Seconds(6));
  EXPECT_EQ(queue.SilentSince(start + Millis(6100)), start + Millis(6100));
}

}  // namespace
}  // namespace holdfast::agent
