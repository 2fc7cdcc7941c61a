// Tests of the check that all regions together admit at most R * t + B tokens.
#include "tools/demo/quota/quota_bound.h"

#include <algorithm>
#include <random>

#include <gtest/gtest.h>

namespace holdfast::demo {
namespace {

constexpr QuotaSize kSize{.rate = 100'000, .burst = 50'000};

TEST(QuotaBound, TheBurstMayComeAtOnce) {
  const std::vector<LimitInForce> limits = {{Seconds(0), kSize}};
  std::vector<Admission> admissions = {{Seconds(1), Seconds(1), 30'000},
                                       {Seconds(1), Seconds(1), 20'000}};
  EXPECT_EQ(FindWorstInterval(admissions, limits).above_refill, 50'000);
  EXPECT_TRUE(FindWorstInterval(admissions, limits).holds());
  admissions.push_back({Seconds(1), Seconds(1), 1});
  EXPECT_FALSE(FindWorstInterval(admissions, limits).holds());
  EXPECT_TRUE(FindWorstInterval({}, limits).holds());
}

TEST(QuotaBound, TheRefillOfTheIntervalComesOnTop) {
  const std::vector<LimitInForce> limits = {{Seconds(0), kSize}};
  std::vector<Admission> admissions = {{Seconds(9), Seconds(9), 1'000},
                                       {Seconds(60), Seconds(60), 50'000},
                                       {Millis(60'400), Millis(60'400), 40'000},
                                       {Millis(60'800), Millis(60'800), 40'000},
                                       {Seconds(61), Seconds(61), 20'000}};
  EXPECT_TRUE(FindWorstInterval(admissions, limits).holds());
  admissions.back().cost += 1'000;
  const WorstInterval worst = FindWorstInterval(admissions, limits);
  EXPECT_FALSE(worst.holds());
  EXPECT_EQ(worst.above_refill, 51'000);
  EXPECT_EQ(worst.begin, Seconds(60));
  EXPECT_EQ(worst.end, Seconds(61));
}

TEST(QuotaBound, ARequestCountsOnlyForIntervalsThatContainItEntirely) {
  const std::vector<LimitInForce> limits = {{Seconds(0), kSize}};
  // Both responses arrived together, but the first decision may have been made 200 ms earlier.
  EXPECT_TRUE(
      FindWorstInterval(
          {{Millis(1000), Millis(1300), 50'000}, {Millis(1200), Millis(1300), 20'000}}, limits)
          .holds());
  EXPECT_FALSE(
      FindWorstInterval(
          {{Millis(1200), Millis(1300), 50'000}, {Millis(1200), Millis(1300), 20'000}}, limits)
          .holds());
}

TEST(QuotaBound, ANewLimitAppliesFromItsTimeOn) {
  const std::vector<LimitInForce> smaller = {{Seconds(0), kSize},
                                             {Seconds(10), {.rate = 10'000, .burst = 5'000}}};
  EXPECT_TRUE(FindWorstInterval({{Seconds(9), Seconds(9), 50'000}}, smaller).holds());
  EXPECT_FALSE(FindWorstInterval({{Seconds(10), Seconds(10), 6'000}}, smaller).holds());
  // The interval has one second at each rate, and the burst that was in force at its start.
  std::vector<Admission> across = {{Seconds(9), Seconds(9), 50'000},
                                   {Seconds(11), Seconds(11), 110'000}};
  EXPECT_FALSE(FindWorstInterval(across, smaller).holds());
  across = {{Seconds(9), Seconds(9), 155'000}, {Seconds(11), Seconds(11), 5'000}};
  EXPECT_FALSE(FindWorstInterval(across, smaller).holds());

  // An interval that began before a larger burst keeps the smaller one.
  const std::vector<LimitInForce> larger = {{Seconds(0), {.rate = 10'000, .burst = 5'000}},
                                            {Seconds(10), {.rate = 10'000, .burst = 50'000}}};
  const WorstInterval worst = FindWorstInterval({{Seconds(10), Seconds(10), 6'000}}, larger);
  EXPECT_FALSE(worst.holds());
  EXPECT_EQ(worst.burst, 5'000);
}

// Checks every pair of a start and an end.
bool HoldsByBruteForce(const std::vector<Admission>& admissions, const QuotaSize& size) {
  for (const Admission& first : admissions) {
    for (const Admission& last : admissions) {
      double sum = 0;
      for (const Admission& one : admissions) {
        sum += one.sent >= first.sent && one.received <= last.received
                   ? static_cast<double>(one.cost)
                   : 0;
      }
      const double time = std::chrono::duration<double>(last.received - first.sent).count();
      if (time >= 0 &&
          sum >= static_cast<double>(size.burst) + time * static_cast<double>(size.rate) + 1) {
        return false;
      }
    }
  }
  return true;
}

TEST(QuotaBound, AgreesWithABruteForceSearch) {
  std::mt19937 random(1);
  const auto upto = [&](int most) { return std::uniform_int_distribution<int>(0, most)(random); };
  int violated = 0;
  for (int round = 0; round < 500; ++round) {
    std::vector<Admission> admissions;
    for (int i = upto(12); i >= 0; --i) {
      const Duration sent = Millis(upto(1000));
      admissions.push_back(
          {sent, sent + Millis(upto(100)), static_cast<MilliTokens>(upto(25'000))});
    }
    const bool holds = HoldsByBruteForce(admissions, kSize);
    violated += holds ? 0 : 1;
    ASSERT_EQ(FindWorstInterval(admissions, {{Seconds(0), kSize}}).holds(), holds)
        << "round " << round;
  }
  EXPECT_GT(violated, 50);
  EXPECT_LT(violated, 450);
}

}  // namespace
}  // namespace holdfast::demo
