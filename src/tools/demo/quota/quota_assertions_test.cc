#include "tools/demo/quota/quota_assertions.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tools/demo/quota/quota_load.h"

namespace holdfast::cli {
namespace {

using testing::HasSubstr;

constexpr QuotaSize kClaimedSize{.rate = 200'000, .burst = 100'000};

// Two regions, of which each is asked for 10 tokens every 100 ms.
class QuotaClaims : public testing::Test {
 protected:
  void Region(std::size_t region, Duration begin, Duration end, bool admitted, MilliTokens leased) {
    std::vector<QuotaAnswer> answers;
    for (Duration at = begin; at < end; at += Millis(100)) {
      answers.push_back({region, at, at + Millis(1), 10'000, admitted, leased});
    }
    record_.Add(answers);
  }

  QuotaRecord record_{{"a", "b"}, kClaimedSize};
};

TEST_F(QuotaClaims, LeasesFollowWhenEachRegionHasNearlyItsRate) {
  Region(0, Seconds(0), Seconds(1), true, 150'000);
  Region(1, Seconds(1), Seconds(2), true, 40'000);
  EXPECT_FALSE(WhenLeased(record_, {150'000, 50'000}, Seconds(0)).has_value());
  Claim claim = LeasesFollow(record_, {150'000, 50'000}, Seconds(0));
  EXPECT_FALSE(claim.holds);
  EXPECT_EQ(claim.text, "lease a 150/s, b 40/s instead of a 150/s, b 50/s");
  Region(1, Seconds(2), Seconds(3), true, 45'000);
  EXPECT_EQ(WhenLeased(record_, {150'000, 50'000}, Seconds(0)), Millis(2001));
  EXPECT_EQ(WhenLeased(record_, {150'000, 50'000}, Millis(2500)), Millis(2501));
  claim = LeasesFollow(record_, {150'000, 50'000}, Seconds(1));
  EXPECT_TRUE(claim.holds);
  EXPECT_THAT(claim.text, HasSubstr("b 45/s after 1s"));
}

TEST_F(QuotaClaims, TheLimitIsSpentIfItIsAskedFor) {
  Region(0, Seconds(0), Seconds(1), true, 100'000);
  Region(1, Seconds(0), Seconds(1), true, 100'000);
  EXPECT_TRUE(SpendTheLimit(record_, 200'000, Seconds(0), Seconds(1)).holds);
  EXPECT_TRUE(SpendTheLimit(record_, 900'000, Seconds(0), Seconds(1)).holds) << "all is admitted";
  EXPECT_THAT(SpendTheLimit(record_, 100'000, Seconds(0), Seconds(1)).text,
              HasSubstr("saved tokens"));
  Region(1, Seconds(1), Seconds(2), false, 0);
  Region(0, Seconds(1), Seconds(2), true, 100'000);
  EXPECT_FALSE(SpendTheLimit(record_, 190'000, Seconds(1), Seconds(2)).holds);
}

TEST_F(QuotaClaims, ARegionThatIsCutOffStopsWithItsLease) {
  const auto stops = [this] { return StopsWithItsLease(record_, 1, Seconds(1), Seconds(3)); };
  Region(1, Seconds(0), Seconds(4), true, 100'000);
  EXPECT_FALSE(stops().holds) << "nothing was refused yet";
  Region(1, Seconds(4), Seconds(5), false, 0);
  EXPECT_TRUE(stops().holds);
  EXPECT_THAT(stops().text,
              HasSubstr("admits for 2.9s more, on a lease of 3s, and has refused 10 requests"));
  Region(1, Seconds(5), Millis(5100), true, 100'000);
  Region(1, Seconds(6), Seconds(7), false, 0);
  EXPECT_FALSE(stops().holds) << "it was admitted after the end of the lease";
}

TEST_F(QuotaClaims, ARegionThatStopsAtOnceWasNotLivingOnItsLease) {
  Region(1, Seconds(0), Seconds(1), true, 100'000);
  Region(1, Seconds(1), Seconds(5), false, 0);
  EXPECT_FALSE(StopsWithItsLease(record_, 1, Seconds(1), Seconds(3)).holds);
}

TEST_F(QuotaClaims, WhoGoesOnAdmitsAsBefore) {
  Region(0, Seconds(0), Seconds(4), true, 100'000);
  Region(1, Seconds(0), Seconds(2), true, 100'000);
  const std::vector<MilliTokens> usual = Admitted(record_, Seconds(0), Seconds(2));
  EXPECT_THAT(usual, testing::ElementsAre(100'000, 100'000));
  EXPECT_TRUE(GoOn(record_, usual, Seconds(1), Seconds(2)).holds);
  const Claim claim = GoOn(record_, usual, Seconds(2), Seconds(4));
  EXPECT_FALSE(claim.holds);
  EXPECT_EQ(claim.text, "admit a 100/s, b 0/s");
}

TEST_F(QuotaClaims, TheBoundIsThatOfAllRegions) {
  Region(0, Seconds(0), Seconds(3), true, 100'000);
  Region(1, Seconds(0), Seconds(3), true, 100'000);
  EXPECT_TRUE(KeepTheBound(record_).holds);
  EXPECT_THAT(KeepTheBound(record_).text, HasSubstr("at least 80 tokens below R t + B"));
  const std::vector<QuotaAnswer> at_once(11, {1, Seconds(3), Seconds(3), 10'000, true, 100'000});
  record_.Add(at_once);
  EXPECT_FALSE(KeepTheBound(record_).holds);
  EXPECT_THAT(KeepTheBound(record_).text, HasSubstr("10 tokens above R t + B"));
}

TEST(LeasedRate, IsInTheAnswersOfAnAgent) {
  EXPECT_EQ(LeasedRate("\"rate\";q=72000;w=60, \"burst\";q=600;w=1"), 1'200'000);
  EXPECT_EQ(LeasedRate("\"rate\";q=72000;w=1"), 0);
  EXPECT_EQ(LeasedRate("\"burst\";q=600;w=60"), 0);
  EXPECT_EQ(LeasedRate(""), 0);
}

}  // namespace
}  // namespace holdfast::cli
