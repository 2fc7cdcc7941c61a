// Tests that each assertion of the quota demo can both hold and fail.
#include "tools/demo/quota/quota_assertions.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tools/demo/quota/quota_load.h"

namespace holdfast::demo {
namespace {

using testing::HasSubstr;

constexpr QuotaSize kPoolLimit{.rate = 200'000, .burst = 100'000};

// There are two regions. AddTraffic records a request for 10 tokens every 100 ms.
class QuotaAssertions : public testing::Test {
 protected:
  void AddTraffic(std::size_t region, Duration begin, Duration end, bool admitted,
                  MilliTokens leased) {
    std::vector<QuotaResponse> responses;
    for (Duration at = begin; at < end; at += Millis(100)) {
      responses.push_back({region, at, at + Millis(1), 10'000, admitted, leased});
    }
    record_.AddResponses(responses);
  }

  QuotaRecord record_{{"a", "b"}, kPoolLimit};
};

TEST_F(QuotaAssertions, LeasesFollowWhenEachRegionHasNearlyItsRate) {
  AddTraffic(0, Seconds(0), Seconds(1), true, 150'000);
  AddTraffic(1, Seconds(1), Seconds(2), true, 40'000);
  EXPECT_FALSE(FindTimeWhenLeased(record_, {150'000, 50'000}, Seconds(0)).has_value());
  Assertion assertion = CheckLeasesFollowDemand(record_, {150'000, 50'000}, Seconds(0));
  EXPECT_FALSE(assertion.holds);
  EXPECT_EQ(assertion.text, "hold leases of a 150/s, b 40/s instead of a 150/s, b 50/s");
  AddTraffic(1, Seconds(2), Seconds(3), true, 45'000);
  EXPECT_EQ(FindTimeWhenLeased(record_, {150'000, 50'000}, Seconds(0)), Millis(2001));
  EXPECT_EQ(FindTimeWhenLeased(record_, {150'000, 50'000}, Millis(2500)), Millis(2501));
  assertion = CheckLeasesFollowDemand(record_, {150'000, 50'000}, Seconds(1));
  EXPECT_TRUE(assertion.holds);
  EXPECT_THAT(assertion.text, HasSubstr("b 45/s after 1s"));
}

TEST_F(QuotaAssertions, TheLimitIsUsedIfThereIsDemand) {
  AddTraffic(0, Seconds(0), Seconds(1), true, 100'000);
  AddTraffic(1, Seconds(0), Seconds(1), true, 100'000);
  EXPECT_TRUE(CheckLimitIsUsed(record_, 200'000, Seconds(0), Seconds(1)).holds);
  EXPECT_TRUE(CheckLimitIsUsed(record_, 900'000, Seconds(0), Seconds(1)).holds)
      << "all is admitted";
  EXPECT_THAT(CheckLimitIsUsed(record_, 100'000, Seconds(0), Seconds(1)).text,
              HasSubstr("saved-up tokens"));
  AddTraffic(1, Seconds(1), Seconds(2), false, 0);
  AddTraffic(0, Seconds(1), Seconds(2), true, 100'000);
  EXPECT_FALSE(CheckLimitIsUsed(record_, 190'000, Seconds(1), Seconds(2)).holds);
}

TEST_F(QuotaAssertions, ARegionThatIsCutOffStopsWithItsLease) {
  const auto stops = [this] { return CheckStopsAtLeaseEnd(record_, 1, Seconds(1), Seconds(3)); };
  AddTraffic(1, Seconds(0), Seconds(4), true, 100'000);
  EXPECT_FALSE(stops().holds) << "nothing was refused yet";
  AddTraffic(1, Seconds(4), Seconds(5), false, 0);
  EXPECT_TRUE(stops().holds);
  EXPECT_THAT(stops().text,
              HasSubstr("keeps admitting for 2.9s on a lease of 3s, and has rejected 10 requests"));
  AddTraffic(1, Seconds(5), Millis(5100), true, 100'000);
  AddTraffic(1, Seconds(6), Seconds(7), false, 0);
  EXPECT_FALSE(stops().holds) << "it was admitted after the end of the lease";
}

TEST_F(QuotaAssertions, ARegionThatStopsAtOnceDidNotUseItsLease) {
  AddTraffic(1, Seconds(0), Seconds(1), true, 100'000);
  AddTraffic(1, Seconds(1), Seconds(5), false, 0);
  EXPECT_FALSE(CheckStopsAtLeaseEnd(record_, 1, Seconds(1), Seconds(3)).holds);
}

TEST_F(QuotaAssertions, EveryRegionMustKeepAdmitting) {
  AddTraffic(0, Seconds(0), Seconds(4), true, 100'000);
  AddTraffic(1, Seconds(0), Seconds(2), true, 100'000);
  const std::vector<MilliTokens> usual = MeasureAdmittedRates(record_, Seconds(0), Seconds(2));
  EXPECT_THAT(usual, testing::ElementsAre(100'000, 100'000));
  EXPECT_TRUE(CheckKeepsAdmitting(record_, usual, Seconds(1), Seconds(2)).holds);
  const Assertion assertion = CheckKeepsAdmitting(record_, usual, Seconds(2), Seconds(4));
  EXPECT_FALSE(assertion.holds);
  EXPECT_EQ(assertion.text, "admit a 100/s, b 0/s");
}

TEST_F(QuotaAssertions, TheBoundCoversAllRegionsTogether) {
  AddTraffic(0, Seconds(0), Seconds(3), true, 100'000);
  AddTraffic(1, Seconds(0), Seconds(3), true, 100'000);
  EXPECT_TRUE(CheckBoundHolds(record_).holds);
  EXPECT_THAT(CheckBoundHolds(record_).text,
              HasSubstr("at least 80 tokens below rate * time + burst"));
  const std::vector<QuotaResponse> at_once(11, {1, Seconds(3), Seconds(3), 10'000, true, 100'000});
  record_.AddResponses(at_once);
  EXPECT_FALSE(CheckBoundHolds(record_).holds);
  EXPECT_THAT(CheckBoundHolds(record_).text, HasSubstr("10 tokens above rate * time + burst"));
}

TEST(ParseLeasedRate, ReadsThePolicyHeaderOfAnAgent) {
  EXPECT_EQ(ParseLeasedRate("\"rate\";q=72000;w=60, \"burst\";q=600;w=1"), 1'200'000);
  EXPECT_EQ(ParseLeasedRate("\"rate\";q=72000;w=1"), 0);
  EXPECT_EQ(ParseLeasedRate("\"burst\";q=600;w=60"), 0);
  EXPECT_EQ(ParseLeasedRate(""), 0);
}

}  // namespace
}  // namespace holdfast::demo
