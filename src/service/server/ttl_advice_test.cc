#include "service/server/ttl_advice.h"

#include <gtest/gtest.h>

#include "service/server/config.h"

namespace holdfast::server {
namespace {

TEST(TtlAdviceTest, AddsUpWhatCanGoWrong) {
  Config config;
  config.ttl_longest_pause = Seconds(10);
  config.ttl_failover = Seconds(4);
  config.ttl_recovery = Seconds(3);
  config.ttl_network_p99 = Millis(500);
  config.ttl_clock_error = Millis(500);
  EXPECT_EQ(RecommendedTtlMin(config), Seconds(30));
  config.ttl_clock_error += Duration(1);
  EXPECT_EQ(RecommendedTtlMin(config), Seconds(30) + Millis(1)) << "rounded up";
  config.ttl_longest_pause = config.ttl_failover = config.ttl_recovery = config.ttl_network_p99 =
      config.ttl_clock_error = {};
  EXPECT_EQ(RecommendedTtlMin(config), Duration{});
  EXPECT_LT(RecommendedTtlMin(Config{}), Seconds(5)) << "of the defaults";
}

}  // namespace
}  // namespace holdfast::server
