// Tests weighted max-min fairness with examples and random claims.
#include "service/quota/fair_share.h"

#include <random>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace holdfast::quota {
namespace {

std::vector<MilliTokens> Shares(MilliTokens total, std::vector<Claim> claims) {
  FairShare().Divide(total, claims);
  std::vector<MilliTokens> shares;
  for (const Claim& claim : claims) {
    shares.push_back(claim.share);
  }
  return shares;
}

TEST(FairShare, SmallClaimsAreMetInFull) {
  EXPECT_THAT(Shares(500, {{1, 0, 400}, {1, 0, 50}, {1, 0, 300}}),
              testing::ElementsAre(225, 50, 225));
}

TEST(FairShare, FollowsWeights) {
  EXPECT_THAT(Shares(400, {{3, 0, 1000}, {1, 0, 1000}}), testing::ElementsAre(300, 100));
}

TEST(FairShare, AMinimumIsNotABonus) {
  EXPECT_THAT(Shares(400, {{1, 100, 1000}, {1, 0, 1000}}), testing::ElementsAre(200, 200));
  EXPECT_THAT(Shares(400, {{1, 300, 1000}, {1, 0, 1000}}), testing::ElementsAre(300, 100));
}

TEST(FairShare, LeavesWhatNobodyWants) {
  EXPECT_THAT(Shares(500, {{1, 0, 100}, {1, 20, 20}}), testing::ElementsAre(100, 20));
  EXPECT_THAT(Shares(500, {}), testing::IsEmpty());
}

TEST(FairShare, StopsBetweenTwoClaims) {
  EXPECT_THAT(Shares(100, {{1, 0, 10}, {1, 90, 200}}), testing::ElementsAre(10, 90));
}

TEST(FairShare, IsExactForTheLargestSizes) {
  EXPECT_THAT(Shares(kMilliTokensMax,
                     {{4'000'000'000, 0, kMilliTokensMax}, {4'000'000'000, 0, kMilliTokensMax}}),
              testing::ElementsAre(kMilliTokensMax / 2, kMilliTokensMax / 2));
}

// Max-min fairness means that no share can grow without taking from one that is no higher.
TEST(FairShare, NobodyGrowsAtTheCostOfALowerOne) {
  std::mt19937_64 random(7);
  for (int round = 0; round < 20'000; ++round) {
    std::vector<Claim> claims(1 + random() % 6);
    MilliTokens minimum = 0;
    MilliTokens maximum = 0;
    for (Claim& claim : claims) {
      claim.weight = static_cast<std::uint32_t>(1 + random() % 4);
      claim.minimum = random() % 3 == 0 ? random() % 40 : 0;
      claim.maximum = claim.minimum + random() % 200;
      minimum += claim.minimum;
      maximum += claim.maximum;
    }
    const MilliTokens total = minimum + random() % 500;
    FairShare().Divide(total, claims);
    MilliTokens sum = 0;
    for (const Claim& claim : claims) {
      ASSERT_GE(claim.share, claim.minimum);
      ASSERT_LE(claim.share, claim.maximum);
      sum += claim.share;
    }
    ASSERT_LE(sum, total);
    ASSERT_GT(sum + claims.size(), std::min(total, maximum)) << "only rounding is left over";
    for (const Claim& low : claims) {
      for (const Claim& high : claims) {
        if (low.share < low.maximum && high.share > high.minimum) {
          ASSERT_LE(high.share * low.weight, (low.share + 1) * high.weight) << "round " << round;
        }
      }
    }
  }
}

}  // namespace
}  // namespace holdfast::quota
