// Tests that the estimate ignores the noise of random arrivals, and follows real changes at once.
#include "client/bucket/rate_estimator.h"

#include <random>

#include <gtest/gtest.h>

namespace holdfast::bucket {
namespace {

// The parameter is the cost of a request, which must make no difference.
class RateEstimatorTest : public testing::TestWithParam<MilliTokens> {
 protected:
  // Samples random arrivals at this rate for `time`, and returns the estimate in requests a second.
  double EstimateAfter(Duration time, double per_second) {
    constexpr int kSamplesPerSecond = 20;
    constexpr Duration kInterval = Millis(1000 / kSamplesPerSecond);
    for (Duration passed{}; passed < time; passed += kInterval) {
      using Poisson = std::poisson_distribution<std::uint64_t>;
      const auto requests = per_second > 0 ? Poisson(per_second / kSamplesPerSecond)(random_) : 0;
      estimator_.AddSample(requests * GetParam(), kInterval);
    }
    return static_cast<double>(estimator_.PerSecond()) / static_cast<double>(GetParam());
  }

  std::mt19937_64 random_{GetParam()};
  RateEstimator estimator_;
};

INSTANTIATE_TEST_SUITE_P(Costs, RateEstimatorTest, testing::Values(kOneToken, 800 * kOneToken));

// Half a second of these requests would be off by a fifth more often than not.
TEST_P(RateEstimatorTest, NoiseIsAveragedAway) {
  EstimateAfter(Seconds(20), 20);
  int far_off = 0;
  for (int second = 0; second < 1000; ++second) {
    far_off += std::abs(EstimateAfter(Seconds(1), 20) - 20) > 4 ? 1 : 0;
  }
  EXPECT_LE(far_off, 30);
}

TEST_P(RateEstimatorTest, SurgesAndTheirEndsAreSeenAtOnce) {
  EstimateAfter(Seconds(60), 2);
  for (int surge = 0; surge < 100; ++surge) {
    EXPECT_GE(EstimateAfter(Millis(200), 200), 50) << surge;
    EXPECT_NEAR(EstimateAfter(Seconds(5), 200), 200, 70) << surge;
    EXPECT_LE(EstimateAfter(Millis(300), 2), 40) << surge;
    EstimateAfter(Seconds(20), 2);
  }
}

TEST_P(RateEstimatorTest, ASlowStreamThatEndsIsForgotten) {
  EXPECT_GT(EstimateAfter(Seconds(60), 0.5), 0);
  EXPECT_EQ(EstimateAfter(RateEstimator::kWindow, 0), 0);
}

TEST(RateEstimator, APauseLongerThanTheWindowIsOneSample) {
  RateEstimator estimator;
  estimator.AddSample(600 * kOneToken, Seconds(60));
  estimator.AddSample(kOneToken, Duration{});
  EXPECT_EQ(estimator.PerSecond(), 10 * kOneToken);
}

}  // namespace
}  // namespace holdfast::bucket
