// Tests the rules of LimitModel that no planted bug breaks. Each case falsifies one field of a
// correct result.
#include "tools/check/limit_model.h"

#include <gtest/gtest.h>

namespace holdfast::check {
namespace {

using core::TakeAction;
using core::TakeVerdict;

class LimitModelTest : public testing::Test {
 protected:
  // Returns the name of the broken rule, such as "R5". The model changes only if there is none.
  std::string Judge(TakeAction action, MilliTokens cost, const core::TakeResult& result) {
    return model_.Judge({"", {{action, cost}}}, result, evictions_).substr(0, 2);
  }
  // Takes both tokens of a full bucket.
  std::string Drain() {
    return Judge(TakeAction::kTake, 2000,
                 {.admitted = true, .reset_after = Seconds(20), .used = 2000});
  }

  LimitModel model_{{.tokens = 1000, .period = 10, .burst = 2000, .max_debt = 1000}, Duration{}};
  std::uint64_t evictions_ = 0;
};

TEST_F(LimitModelTest, ARefusalMustBeNeededAndHaveTheTrueRetryTime) {
  ASSERT_EQ(Drain(), "");
  model_.Advance(Seconds(4), WallTime{});
  core::TakeResult refusal{.verdict = TakeVerdict::kEmpty,
                           .remaining = 400,
                           .retry_after = Seconds(6),
                           .reset_after = Seconds(16),
                           .used = 1600};
  EXPECT_EQ(Judge(TakeAction::kTake, 1000, refusal), "");
  EXPECT_EQ(Judge(TakeAction::kTake, 300, refusal), "R5");
  for (const Duration wrong : {Millis(5999), Millis(6001)}) {
    refusal.retry_after = wrong;
    EXPECT_EQ(Judge(TakeAction::kTake, 1000, refusal), "R5");
  }
}

TEST_F(LimitModelTest, AChargeMustStopAtMaxDebt) {
  EXPECT_EQ(Judge(TakeAction::kCharge, 5000,
                  {.admitted = true, .debt = 3000, .reset_after = Seconds(50), .used = 5000}),
            "D1");
  EXPECT_EQ(Judge(TakeAction::kCharge, 5000,
                  {.admitted = true,
                   .debt = 1000,
                   .capped = 2000,
                   .reset_after = Seconds(30),
                   .used = 3000}),
            "");
}

TEST_F(LimitModelTest, AChargeMayLeaveRoomOnlyForATurnThatTheLimitCanKnow) {
  ASSERT_EQ(Judge(TakeAction::kCharge, 3000,
                  {.admitted = true, .debt = 1000, .reset_after = Seconds(30), .used = 3000}),
            "");
  // The turn in 4.005 s leaves room for 400.5 thousandths of a token, and the result is rounded.
  const core::TakeResult result{
      .admitted = true, .debt = 1401, .capped = 1600, .reset_after = Millis(34'005), .used = 3401};
  BucketRequest request{
      .key = "", .costs = {{TakeAction::kCharge, 2000}}, .last_turn_after = Seconds(9)};
  EXPECT_TRUE(model_.Judge(request, result, evictions_).starts_with("D1"));
  request.other_last_turns = {Duration{}, Seconds(5)};
  EXPECT_TRUE(model_.Judge(request, result, evictions_).starts_with("D1"));
  request.other_last_turns.push_back(Millis(4005));
  EXPECT_EQ(model_.Judge(request, result, evictions_), "");
}

TEST_F(LimitModelTest, EachCountedEvictionAllowsOneMoreBurst) {
  ASSERT_EQ(Drain(), "");
  EXPECT_EQ(Drain(), "R3");
  evictions_ = 1;
  EXPECT_EQ(Drain(), "");
  EXPECT_EQ(Drain(), "R3");
}

TEST_F(LimitModelTest, AnEarlierWindowKeepsTheCountsAndIsAdoptedAfterAMinute) {
  model_ = LimitModel({.tokens = 1000, .period = 3600, .window = core::WindowKind::kFixed}, {});
  const auto take_at = [this](std::int64_t now, std::int64_t wall) {
    model_.Advance(Seconds(now), WallTime(Seconds(wall)));
    return Judge(TakeAction::kTake, 1000,
                 {.admitted = true,
                  .reset_after = Seconds(3600 - wall % 3600),
                  .used = 1000,
                  .window = {wall - wall % 3600, wall - wall % 3600 + 3600}});
  };
  EXPECT_EQ(take_at(0, 36'000), "");
  EXPECT_EQ(take_at(1, 3570), "R4");
  EXPECT_EQ(take_at(31, 3600), "R4");
  EXPECT_EQ(take_at(61, 3630), "R4");
  EXPECT_EQ(take_at(3000, 7200), "");
}

TEST_F(LimitModelTest, ATurnMustBeNeitherEarlyNorLate) {
  ASSERT_EQ(Drain(), "");
  const BucketRequest request{.key = "", .costs = {{TakeAction::kTake, 1000}}, .wait = Seconds(60)};
  EXPECT_TRUE(model_.MayNeedTurn(request, Seconds(10)));
  EXPECT_FALSE(model_.MayNeedTurn(request, Millis(10'001)));
  core::TakeResult result{.admitted = true,
                          .debt = 1000,
                          .reset_after = Seconds(30),
                          .turn_after = Millis(9999),
                          .used = 3000};
  EXPECT_EQ(model_.Judge(request, result, evictions_).substr(0, 3), "R13");
  result.turn_after = Seconds(10);
  EXPECT_EQ(model_.Judge(request, result, evictions_), "");
}

TEST_F(LimitModelTest, AQueryMustShowThePreviousWindowAsItEnded) {
  model_ = LimitModel({.tokens = 5000, .period = 60, .window = core::WindowKind::kFixed}, {});
  model_.SetUsageRules({.counts_overage = true, .keeps_previous = true}, {});
  model_.Advance({}, WallTime{});
  const core::TakeResult taken{.admitted = true,
                               .remaining = 3000,
                               .reset_after = Seconds(60),
                               .used = 2000,
                               .window = {0, 60}};
  ASSERT_EQ(Judge(TakeAction::kTake, 2000, taken), "");
  model_.Advance(Seconds(100), WallTime(Seconds(100)));
  const auto is_accepted = [this](const std::optional<core::WindowUsage>& previous) {
    const core::KeyUsage usage{
        .current = {0, 5000, {60, 120}}, .previous = previous, .reset_after = Seconds(20)};
    return model_.JudgeUsage("", usage).empty();
  };
  EXPECT_TRUE(is_accepted({{2000, 5000, {0, 60}}}));
  EXPECT_FALSE(is_accepted(std::nullopt));
  EXPECT_FALSE(is_accepted({{0, 5000, {0, 60}}}));
  EXPECT_FALSE(is_accepted({{2000, 4000, {0, 60}}}));
  EXPECT_FALSE(is_accepted({{2000, 5000, {-60, 0}}}));
}

}  // namespace
}  // namespace holdfast::check
