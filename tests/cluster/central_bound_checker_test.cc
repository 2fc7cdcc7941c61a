// Tests that the simulator's bound for central pools is tight. In a simulation run, the exact model
// of the log notices a planted bug before this checker can.
#include "tools/sim/central_bound_checker.h"

#include <gtest/gtest.h>

namespace holdfast::sim {
namespace {

class CentralBoundCheckerTest : public testing::Test {
 protected:
  // Shows the checker an admitted request in the log, one millisecond after the last one.
  void Decide(core::TakeAction action, MilliTokens cost) {
    now_ += Millis(1);
    const core::TakeLine line{.pool = "pool", .key = "key", .cost = cost, .action = action};
    const core::TakeResult result{.admitted = true, .spec = spec_};
    checker_.OnDecided(now_, {{&line, 1}, {&result, 1}, now_.time_since_epoch(), wall_}, 0);
  }
  // Returns how many more tokens the checker lets a caller take. It uses a copy of the checker.
  int Allowance() const {
    CentralBoundChecker copy = checker_;
    int tokens = 0;
    while (copy.Admit("key", kOneToken, now_, now_)) {
      ++tokens;
    }
    return tokens;
  }
  void Take(MilliTokens tokens) {
    Decide(core::TakeAction::kTake, tokens * kOneToken);
    now_ += Millis(1);
    EXPECT_TRUE(checker_.Admit("key", tokens * kOneToken, now_, now_));
    now_ += Millis(1);
  }

  core::LimitSpec spec_{.tokens = 1000, .period = 1, .burst = 5000, .per_key = true};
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

}  // namespace
}  // namespace holdfast::sim
