// Tests the sums, the histogram and the invariant gauge of the coordinator's metrics.
#include "service/quota/coordinator_metrics.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace holdfast::quota {
namespace {

using testing::HasSubstr;
using testing::Not;

core::PoolView PoolOf(bool acknowledged) {
  core::PoolView pool;
  pool.pool = "api";
  pool.exists = true;
  pool.in_force = {500'000, 1'000'000};
  pool.free = {200'000, 400'000};
  pool.pot = 100'000;
  core::PoolLeaseView& lease = pool.leases.emplace_back();
  lease.agent = "a";
  lease.lease.size = {100'000, 600'000};
  lease.offered.size = {300'000, 500'000};
  lease.acknowledged = acknowledged;
  return pool;
}

TEST(CoordinatorMetrics, SumsTheCountedSizes) {
  CoordinatorMetrics metrics;
  metrics.RecordPool("default", PoolOf(false), Timestamp(Seconds(1)));
  metrics.RecordPool("other", PoolOf(false), Timestamp(Seconds(1)));
  metrics.RecordPool("default", PoolOf(false),
                     Timestamp(Seconds(2)));  // The same pool counts once.
  const std::string text = metrics.Text(0);
  EXPECT_THAT(text, HasSubstr("holdfast_quota_pools 2"));
  EXPECT_THAT(text, HasSubstr("holdfast_quota_rate_tokens{share=\"leased\"} 600\n"));
  EXPECT_THAT(text, HasSubstr("holdfast_quota_burst_tokens{share=\"leased\"} 1200\n"));
  EXPECT_THAT(text, HasSubstr("holdfast_quota_burst_tokens{share=\"free\"} 800\n"));
  EXPECT_THAT(text, HasSubstr("holdfast_quota_slack_tokens 0\n"));
}

TEST(CoordinatorMetrics, MeasuresHowLongAnOfferWaits) {
  CoordinatorMetrics metrics;
  metrics.RecordPool("default", PoolOf(false), Timestamp(Seconds(1)));
  metrics.RecordPool("default", PoolOf(false), Timestamp(Seconds(2)));
  metrics.RecordPool("default", PoolOf(true), Timestamp(Seconds(4)));
  EXPECT_THAT(metrics.Text(0), HasSubstr("holdfast_quota_offer_taken_seconds_sum 3\n"));
}

TEST(CoordinatorMetrics, AnInvariantViolationStaysVisible) {
  CoordinatorMetrics metrics;
  core::PoolView broken = PoolOf(false);
  broken.in_force.rate = 250'000;
  metrics.RecordPool("default", broken, Timestamp(Seconds(1)));
  metrics.RecordPool("default", PoolOf(true), Timestamp(Seconds(2)));
  EXPECT_THAT(metrics.Text(0), HasSubstr("holdfast_quota_slack_tokens -50\n"));
}

TEST(CoordinatorMetrics, AFollowerReportsNoPools) {
  CoordinatorMetrics metrics;
  metrics.RecordPool("default", PoolOf(false), Timestamp(Seconds(1)));
  metrics.ForgetPools();
  EXPECT_THAT(metrics.Text(0), HasSubstr("holdfast_quota_pools 0\n"));
  EXPECT_THAT(metrics.Text(0), Not(HasSubstr("600")));
}

}  // namespace
}  // namespace holdfast::quota
