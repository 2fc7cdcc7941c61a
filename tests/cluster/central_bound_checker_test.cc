// Tests that the simulator's bound for central pools is tight. In a simulation run, the exact model
// of the log notices a planted bug before this checker can.
#include "tools/sim/central_bound_checker.h"

#include <gtest/gtest.h>

namespace holdfast::sim {
namespace {

class CentralBoundCheckerTest : public testing::Test {
 protected:
  // Shows the checker an admitted request in the log, one millisecond after the last one.
  void Decide(core::TakeAction action, MilliTokens cost, std::optional<std::int64_t> window = {}) {
    now_ += Millis(1);
    const core::TakeLine line{
        .pool = "pool", .key = "key", .cost = cost, .action = action, .window = window};
    const core::TakeResult result = ResultWithTurn({});
    checker_.OnDecided(now_, {{&line, 1}, {&result, 1}, now_.time_since_epoch(), wall_}, 0);
  }
  core::TakeResult ResultWithTurn(Duration turn_after) const {
    return {.admitted = true,
            .spec = core::ApplyPlan(plan_.value_or(core::KeyPlan{}), spec_),
            .pool_spec = plan_.has_value() ? std::optional(spec_) : std::nullopt,
            .turn_after = turn_after,
            .window = spec_.window == core::WindowKind::kNone ? core::WindowSpan{}
                                                              : check::WindowAt(spec_, 0, wall_)};
  }
  void SetPlan(const std::optional<core::KeyPlan>& plan) {
    plan_ = plan;
    checker_.OnPlansSet(now_, {"pool", {{"key", plan}}, wall_});
    now_ += Millis(1);
  }
  // Returns how many more tokens the checker lets a caller take. It uses a copy of the checker.
  int Allowance(Duration turn_after = {}) const {
    CentralBoundChecker copy = checker_;
    int tokens = 0;
    while (copy.Admit({"pool", "key"}, ResultWithTurn(turn_after), now_, now_)) {
      ++tokens;
    }
    return tokens;
  }
  void Take(MilliTokens tokens, Duration turn_after = {}) {
    Decide(core::TakeAction::kTake, tokens * kOneToken);
    now_ += Millis(1);
    EXPECT_TRUE(checker_.Admit({"pool", "key", tokens * kOneToken}, ResultWithTurn(turn_after),
                               now_, now_));
    now_ += Millis(1);
  }

  core::LimitSpec spec_{.tokens = 1000, .period = 1, .burst = 5000, .per_key = true};
  std::optional<core::KeyPlan> plan_;
  CentralBoundChecker checker_;
  BootTime now_{};
  WallTime wall_{Seconds(600)};
};

TEST_F(CentralBoundCheckerTest, ABucketGainsItsRateUpToItsBurst) {
  Take(5);
  EXPECT_EQ(Allowance(), 0);
  now_ += Seconds(2);
  EXPECT_EQ(Allowance(), 2);
  now_ += Seconds(100);
  EXPECT_EQ(Allowance(), 5);
}

TEST_F(CentralBoundCheckerTest, OnlyPermittedRefundsAndRestoresRaiseTheBound) {
  Take(5);
  Decide(core::TakeAction::kRefund, 2000);
  Decide(core::TakeAction::kReset, 0);
  EXPECT_EQ(Allowance(), 0);
  spec_.allow_refund = true;
  Decide(core::TakeAction::kRefund, 2000);
  EXPECT_EQ(Allowance(), 2);
  Take(2);
  checker_.OnBucketsForgotten(now_);
  now_ += Millis(1);
  EXPECT_EQ(Allowance(), 5);
}

TEST_F(CentralBoundCheckerTest, OnlyALaterWindowRaisesTheBound) {
  spec_ = {.tokens = 3000, .period = 60, .window = core::WindowKind::kFixed, .per_key = true};
  Take(3);
  wall_ -= Seconds(120);
  Decide(core::TakeAction::kTake, 0);
  EXPECT_EQ(Allowance(), 0);
  wall_ += Seconds(600);
  Take(1);
  EXPECT_EQ(Allowance(), 2);
}

TEST_F(CentralBoundCheckerTest, AKeyHasTheBoundOfItsPlanAndKeepsItsCount) {
  spec_ = {.tokens = 9000, .window = core::WindowKind::kMonth, .per_key = true};
  checker_.OnDefinition(now_, spec_);
  SetPlan({{.tokens = 3000, .start_day = 15}});
  Take(2);
  EXPECT_EQ(Allowance(), 1);
  wall_ += std::chrono::days(15);
  Take(2);
  EXPECT_EQ(Allowance(), 1);
  SetPlan(std::nullopt);
  EXPECT_EQ(Allowance(), 7);
}

TEST_F(CentralBoundCheckerTest, ARefundForAnotherWindowDoesNotRaiseTheBound) {
  spec_ = {.tokens = 3000, .period = 60, .window = core::WindowKind::kFixed, .allow_refund = true};
  Take(3);
  Decide(core::TakeAction::kRefund, 2000, -60);
  EXPECT_EQ(Allowance(), 0);
}

TEST_F(CentralBoundCheckerTest, ATakeCountsAtItsTurnUnlessTheLimitChangesBeforeThat) {
  Take(5, Seconds(10));
  EXPECT_EQ(Allowance(Seconds(12)), 2);
  EXPECT_EQ(Allowance(Seconds(7)), 3);
  EXPECT_EQ(Allowance(), 5);
  SetPlan({{.tokens = 2000, .period = 1, .burst = 5000}});
  EXPECT_EQ(Allowance(Seconds(10)), 5);
}

}  // namespace
}  // namespace holdfast::sim
