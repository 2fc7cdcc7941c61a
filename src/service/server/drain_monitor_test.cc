#include "service/server/drain_monitor.h"

#include <gtest/gtest.h>

namespace holdfast::server {
namespace {

TEST(DrainPolicy, DrainsForAsLongAsTheNodeStaysUnready) {
  DrainPolicy policy;
  const BootTime start = BootTime() + Seconds(100);
  EXPECT_EQ(policy.CountToDrain(false, start), 0U);
  EXPECT_EQ(policy.CountToDrain(false, start + DrainPolicy::kUnreadyMax - Millis(1)), 0U);
  EXPECT_EQ(policy.CountToDrain(false, start + DrainPolicy::kUnreadyMax), 64U);
  EXPECT_EQ(policy.CountToDrain(false, start + Seconds(4)), 128U);
  for (int i = 0; i < 100; ++i) {
    EXPECT_GT(policy.CountToDrain(false, start + Seconds(5)), 128U);
  }
  EXPECT_GT(policy.CountToDrain(false, start + Seconds(60)), 1'000'000U);
  EXPECT_EQ(policy.CountToDrain(true, start + Seconds(61)), 0U);
  EXPECT_EQ(policy.CountToDrain(false, start + Seconds(62)), 0U);
  EXPECT_EQ(policy.CountToDrain(false, start + Seconds(62) + DrainPolicy::kUnreadyMax), 64U);
}

TEST(DrainPolicy, ShortFailoversDoNotAddUp) {
  DrainPolicy policy;
  for (int second = 0; second < 30; ++second) {
    EXPECT_EQ(policy.CountToDrain(second % 3 == 0, BootTime() + Seconds(second)), 0U) << second;
  }
}

}  // namespace
}  // namespace holdfast::server
