#include "service/server/drain_monitor.h"

#include <gtest/gtest.h>

namespace holdfast::server {
namespace {

TEST(DrainPolicy, DrainsForAsLongAsTheNodeStaysUnready) {
  DrainPolicy policy;
  const BootTime start = BootTime() + Seconds(100);
  EXPECT_FALSE(policy.ShouldDrain(false, start));
  EXPECT_FALSE(policy.ShouldDrain(false, start + DrainPolicy::kUnreadyMax - Millis(1)));
  EXPECT_TRUE(policy.ShouldDrain(false, start + DrainPolicy::kUnreadyMax));
  EXPECT_TRUE(policy.ShouldDrain(false, start + Seconds(60)));
  EXPECT_FALSE(policy.ShouldDrain(true, start + Seconds(61)));
}

TEST(DrainPolicy, ShortFailoversDoNotAddUp) {
  DrainPolicy policy;
  for (int second = 0; second < 30; ++second) {
    EXPECT_FALSE(policy.ShouldDrain(second % 3 == 0, BootTime() + Seconds(second))) << second;
  }
}

}  // namespace
}  // namespace holdfast::server
