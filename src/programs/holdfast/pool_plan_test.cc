// Tests how the mode of a pool is chosen, and which options and changes are rejected.
#include "programs/holdfast/pool_plan.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace holdfast::cli {
namespace {

PoolOptions LeasedOptionsWithRate(const char* rate, MilliTokens burst = 10 * kOneToken) {
  PoolOptions options;
  options.rate = *ParseExactRate("rate", rate);
  options.burst = burst;
  options.regions = {"eu"};
  return options;
}

PoolOptions WindowOptions(const char* limit) {
  PoolOptions options;
  options.limit = *ParseWindowLimit("limit", limit);
  return options;
}

std::string RejectedField(const Result<PoolPlan>& plan) {
  return plan.ok() ? "accepted" : plan.error().field;
}

TEST(PoolPlan, ARateIsLeasedUnlessThatLosesMoreThanOnePercent) {
  const auto leased = PlanNewPool(LeasedOptionsWithRate("10/101s"));
  EXPECT_EQ(leased->mode, client::LimitMode::kLeased);
  EXPECT_EQ(leased->leased.limit.rate, 99U);
  EXPECT_EQ(PlanNewPool(LeasedOptionsWithRate("0.1/s"))->note, "");
  EXPECT_THAT(PlanNewPool(LeasedOptionsWithRate("100/min"))->note,
              testing::HasSubstr("rounded down by 0.04 % to 99.96/min"));

  const auto central = PlanNewPool(LeasedOptionsWithRate("10/h"));
  EXPECT_EQ(central->mode, client::LimitMode::kCentral);
  EXPECT_EQ(central->limit,
            (client::LimitSpec{.tokens = 10'000, .period_seconds = 3600, .burst = 10'000}));
  EXPECT_THAT(central->note, testing::HasSubstr("ignores --regions"));
}

TEST(PoolPlan, AnExplicitModeIsKept) {
  PoolOptions options = LeasedOptionsWithRate("10/h");
  options.mode = "leased";
  EXPECT_EQ(PlanNewPool(options)->leased.limit.rate, 2U);
  options.rate = *ParseExactRate("rate", "1/d");
  EXPECT_EQ(RejectedField(PlanNewPool(options)), "rate");
  options.mode = "central";
  EXPECT_EQ(RejectedField(PlanNewPool(options)), "regions");
}

TEST(PoolPlan, WarnsAboutPoolsThatLeaseBadly) {
  EXPECT_EQ(PlanNewPool(LeasedOptionsWithRate("5/s"))->warning, "");
  EXPECT_THAT(PlanNewPool(LeasedOptionsWithRate("5/s", 2000))->warning,
              testing::ContainsRegex("too small.*--mode central"));
  EXPECT_THAT(PlanNewPool(LeasedOptionsWithRate("3/min"))->warning,
              testing::ContainsRegex("too slow.*--mode central"));
}

TEST(PoolPlan, TheBurstOfACentralPoolDefaultsToOnePeriod) {
  PoolOptions options;
  options.per_key = true;
  options.rate = *ParseExactRate("rate", "5/15min");
  EXPECT_EQ(PlanNewPool(options)->limit.burst, 5000U);
  options.rate = *ParseExactRate("rate", "0.5/s");
  EXPECT_EQ(PlanNewPool(options)->limit.burst, kOneToken);
}

TEST(PoolPlan, WarnsAboutABurstThatNoLongerFits) {
  const auto warning = [](const char* rate, MilliTokens burst) {
    PoolOptions options;
    options.rate = *ParseExactRate("rate", rate);
    return PlanChange(options,
                      client::LimitSpec{.tokens = 1'000'000, .period_seconds = 60, .burst = burst})
        ->warning;
  };
  EXPECT_THAT(warning("10/min", 1'000'000), testing::ContainsRegex("still 1,000.*--burst 10 "));
  EXPECT_THAT(warning("900/min", 1'000'000), testing::HasSubstr("--burst 900 "));
  EXPECT_THAT(warning("1000/s", 50'000), testing::HasSubstr("only that many"));
  EXPECT_EQ(warning("900/min", 50'000), "");
  EXPECT_EQ(warning("60/min", 50'000), "");

  const client::PoolSpec leased = PlanNewPool(LeasedOptionsWithRate("500/s", 6'000'000))->leased;
  PoolOptions options;
  options.rate = *ParseExactRate("rate", "5/s");
  EXPECT_THAT(PlanChange(options, leased)->warning, testing::HasSubstr("--burst"));
  options.burst = 6'000'000;
  EXPECT_EQ(PlanChange(options, leased)->warning, "");
}

TEST(PoolPlan, ARateOfZeroIsCentralAndHasNoBurst) {
  PoolOptions options;
  options.rate = *ParseExactRateOrZero("rate", "0/s");
  const client::LimitSpec closed = PlanNewPool(options)->limit;
  EXPECT_EQ(closed, (client::LimitSpec{.period_seconds = 1}));
  EXPECT_EQ(RejectedField(PlanChange(options, PlanNewPool(LeasedOptionsWithRate("5/s"))->leased)),
            "rate");
  PoolOptions reopening;
  reopening.rate = *ParseExactRate("rate", "5/s");
  const client::LimitSpec open = PlanChange(reopening, closed)->limit;
  EXPECT_EQ(open.burst, 5000U);
  EXPECT_EQ(PlanChange(options, open)->limit, closed);
  options.burst = 5000;
  EXPECT_EQ(RejectedField(PlanNewPool(options)), "burst");
}

TEST(PoolPlan, TheWindowCannotBeChanged) {
  const client::LimitSpec monthly = PlanNewPool(WindowOptions("1000/month"))->limit;
  EXPECT_EQ(PlanChange(WindowOptions("2000/month"), monthly)->limit.tokens, 2'000'000U);
  EXPECT_EQ(RejectedField(PlanChange(WindowOptions("1000/30d"), monthly)), "window");
  PoolOptions options;
  options.rate = *ParseExactRate("rate", "1000/month");
  EXPECT_EQ(RejectedField(PlanChange(options, monthly)), "window");
  options = {};
  options.window_offset = 3600;
  EXPECT_EQ(RejectedField(PlanChange(options, monthly)), "window_offset");
  options = {};
  options.per_key = true;
  EXPECT_EQ(RejectedField(PlanChange(options, monthly)), "per_key");
}

}  // namespace
}  // namespace holdfast::cli
