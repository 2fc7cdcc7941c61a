#include "tools/demo/quota/quota_bound.h"

#include <algorithm>
#include <random>

#include <gtest/gtest.h>

namespace holdfast::cli {
namespace {

constexpr QuotaSize kSize{.rate = 100'000, .burst = 50'000};

TEST(QuotaBound, TheBurstMayComeAtOnce) {
  const std::vector<LimitInForce> limits = {{Seconds(0), kSize}};
  std::vector<Admission> admissions = {{Seconds(1), Seconds(1), 30'000},
                                       {Seconds(1), Seconds(1), 20'000}};
  EXPECT_EQ(JudgeBound(admissions, limits).most, 50'000);
  EXPECT_TRUE(JudgeBound(admissions, limits).holds());
  admissions.push_back({Seconds(1), Seconds(1), 1});
  EXPECT_FALSE(JudgeBound(admissions, limits).holds());
  EXPECT_TRUE(JudgeBound({}, limits).holds());
}

TEST(QuotaBound, TheRefillOfTheIntervalComesOnTop) {
  const std::vector<LimitInForce> limits = {{Seconds(0), kSize}};
  std::vector<Admission> admissions = {{Seconds(9), Seconds(9), 1'000},
                                       {Seconds(60), Seconds(60), 50'000},
                                       {Millis(60'400), Millis(60'400), 40'000},
                                       {Millis(60'800), Millis(60'800), 40'000},
                                       {Seconds(61), Seconds(61), 20'000}};
  EXPECT_TRUE(JudgeBound(admissions, limits).holds());
  admissions.back().cost += 1'000;
  const BoundUse use = JudgeBound(admissions, limits);
  EXPECT_FALSE(use.holds());
  EXPECT_EQ(use.most, 51'000);
  EXPECT_EQ(use.begin, Seconds(60));
  EXPECT_EQ(use.end, Seconds(61));
}

TEST(QuotaBound, WhoWasAskedEarlierOrAnsweredLaterMayHaveDecidedOutside) {
  const std::vector<LimitInForce> limits = {{Seconds(0), kSize}};
  // Both answers were seen at once, but the first decision may be older by the refill of 200 ms.
  EXPECT_TRUE(
      JudgeBound({{Millis(1000), Millis(1300), 50'000}, {Millis(1200), Millis(1300), 20'000}},
                 limits)
          .holds());
  EXPECT_FALSE(
      JudgeBound({{Millis(1200), Millis(1300), 50'000}, {Millis(1200), Millis(1300), 20'000}},
                 limits)
          .holds());
}

TEST(QuotaBound, AnotherLimitCountsFromItsTimeOn) {
  const std::vector<LimitInForce> smaller = {{Seconds(0), kSize},
                                             {Seconds(10), {.rate = 10'000, .burst = 5'000}}};
  EXPECT_TRUE(JudgeBound({{Seconds(9), Seconds(9), 50'000}}, smaller).holds());
  EXPECT_FALSE(JudgeBound({{Seconds(10), Seconds(10), 6'000}}, smaller).holds());
  // One second at each rate, and the burst of its begin.
  std::vector<Admission> across = {{Seconds(9), Seconds(9), 50'000},
                                   {Seconds(11), Seconds(11), 110'000}};
  EXPECT_FALSE(JudgeBound(across, smaller).holds());
  across = {{Seconds(9), Seconds(9), 155'000}, {Seconds(11), Seconds(11), 5'000}};
  EXPECT_FALSE(JudgeBound(across, smaller).holds());

  // An interval that began before a larger burst keeps the smaller one.
  const std::vector<LimitInForce> larger = {{Seconds(0), {.rate = 10'000, .burst = 5'000}},
                                            {Seconds(10), {.rate = 10'000, .burst = 50'000}}};
  const BoundUse use = JudgeBound({{Seconds(10), Seconds(10), 6'000}}, larger);
  EXPECT_FALSE(use.holds());
  EXPECT_EQ(use.allowed, 5'000);
}

// Every pair of a begin and an end, one after the other.
bool HoldsByHand(const std::vector<Admission>& admissions, const QuotaSize& size) {
  for (const Admission& first : admissions) {
    for (const Admission& last : admissions) {
      double sum = 0;
      for (const Admission& one : admissions) {
        sum += one.asked >= first.asked && one.answered <= last.answered
                   ? static_cast<double>(one.cost)
                   : 0;
      }
      const double time = std::chrono::duration<double>(last.answered - first.asked).count();
      if (time >= 0 &&
          sum >= static_cast<double>(size.burst) + time * static_cast<double>(size.rate) + 1) {
        return false;
      }
    }
  }
  return true;
}

TEST(QuotaBound, FindsWhatALookAtEveryIntervalFinds) {
  std::mt19937 random(1);
  const auto upto = [&](int most) { return std::uniform_int_distribution<int>(0, most)(random); };
  int violated = 0;
  for (int round = 0; round < 500; ++round) {
    std::vector<Admission> admissions;
    for (int i = upto(12); i >= 0; --i) {
      const Duration asked = Millis(upto(1000));
      admissions.push_back(
          {asked, asked + Millis(upto(100)), static_cast<MilliTokens>(upto(25'000))});
    }
    const bool holds = HoldsByHand(admissions, kSize);
    violated += holds ? 0 : 1;
    ASSERT_EQ(JudgeBound(admissions, {{Seconds(0), kSize}}).holds(), holds) << "round " << round;
  }
  EXPECT_GT(violated, 50);
  EXPECT_LT(violated, 450);
}

}  // namespace
}  // namespace holdfast::cli
