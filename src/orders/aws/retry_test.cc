// Tests when a request for credentials is sent again.
#include "orders/aws/retry.h"

#include <gtest/gtest.h>

namespace holdfast::aws {
namespace {

TEST(AwsRetry, OnlyTransientFailuresAreRetriedAndOnlyUpToTheLimit) {
  const RetryPolicy policy{.attempts_max = 3, .is_retryable = IsTransient};
  for (const int status : {0, 408, 429, 500, 503}) {
    EXPECT_EQ(GetRetryDelay(policy, {status}, 2, 0.5), Seconds(1)) << status;
    EXPECT_EQ(GetRetryDelay(policy, {status}, 3, 0.5), std::nullopt) << status;
  }
  for (const int status : {200, 302, 400, 403}) {
    EXPECT_EQ(GetRetryDelay(policy, {status}, 1, 0.5), std::nullopt) << status;
  }
}

TEST(AwsRetry, AnExponentialDelayIsRandomAndBounded) {
  const RetryPolicy policy{.attempts_max = 100, .exponential = true, .is_retryable = IsTransient};
  EXPECT_EQ(GetRetryDelay(policy, {503}, 1, 0.5), Millis(500));
  EXPECT_EQ(GetRetryDelay(policy, {503}, 4, 0.25), Seconds(2));
  EXPECT_EQ(GetRetryDelay(policy, {503}, 99, 1), Seconds(16));
}

}  // namespace
}  // namespace holdfast::aws
