// Tests when a node asks clients to retry in place, and how it spreads their retries.
#include "service/front/retry_advice.h"

#include <gtest/gtest.h>

#include "common/base/errors.h"

namespace holdfast::front {
namespace {

constexpr BootTime kStart = BootTime{} + Seconds(100);

TEST(RetryAdvice, IsOnlyForErrorsThatEveryNodeWouldGive) {
  RetryAdvice advice;
  EXPECT_EQ(advice.Advise(UnavailableError("no leader"), kStart), Millis(10));
  EXPECT_EQ(advice.Advise(UnknownOutcomeError("the link broke"), kStart), Millis(10));
  EXPECT_EQ(advice.Advise(OverloadedError("the queue is full"), kStart), Millis(100));
  EXPECT_EQ(advice.Advise(InvalidArgument("ttl", "1s", "too short"), kStart), std::nullopt);
  EXPECT_EQ(advice.Advise({ErrorCode::kUnavailable, "elsewhere", "endpoints", "b:1"}, kStart),
            std::nullopt);
}

TEST(RetryAdvice, PausesGrowWithTheCrowdUpToASecond) {
  RetryAdvice advice;
  const auto after = [&advice](int failures) {
    for (int i = 0; i < failures; ++i) {
      advice.Advise(UnavailableError("no leader"), kStart);
    }
    return advice.Advise(UnavailableError("no leader"), kStart);
  };
  EXPECT_EQ(after(1000), Millis(500));
  EXPECT_EQ(after(5000), Seconds(1));
  EXPECT_EQ(advice.Advise(UnavailableError("no leader"), kStart + Seconds(1)), Millis(10));
}

TEST(RetryAdvice, ANodeThatDrainsLetsItsClientsGo) {
  RetryAdvice advice;
  advice.Withdraw(kStart);
  EXPECT_EQ(advice.Advise(UnavailableError("no leader"), kStart + Millis(900)), std::nullopt);
  EXPECT_EQ(advice.Advise(UnavailableError("no leader"), kStart + Seconds(1)), Millis(10));
}

}  // namespace
}  // namespace holdfast::front
