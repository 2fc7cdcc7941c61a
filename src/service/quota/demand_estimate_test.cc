#include "service/quota/demand_estimate.h"

#include <gtest/gtest.h>

namespace holdfast::quota {
namespace {

constexpr MilliTokens kRate = 1'000'000;

TEST(DemandEstimate, RisesAtOnceAndFallsSlowly) {
  DemandEstimate demand;
  demand.Report(400, Seconds(3), kRate);
  EXPECT_EQ(demand.PerSecond(false), 400u);
  demand.Report(200, Seconds(3), kRate);
  EXPECT_EQ(demand.PerSecond(false), 300u);
  demand.Report(200, Seconds(60), kRate);
  EXPECT_EQ(demand.PerSecond(false), 200u);
}

TEST(DemandEstimate, FallsAtOnceWhereSomebodyIsDenied) {
  DemandEstimate demand;
  demand.Report(400, Seconds(3), kRate);
  demand.Report(200, Millis(1), kRate);
  EXPECT_EQ(demand.PerSecond(true), 200u);
}

TEST(DemandEstimate, ManyShortWindowsFallNoFasterThanALongOne) {
  DemandEstimate demand;
  demand.Report(400'000, Seconds(3), kRate);
  for (int i = 0; i < 30; ++i) {
    demand.Report(0, Millis(100), kRate);
  }
  EXPECT_GE(demand.PerSecond(false), 200'000u);
}

TEST(DemandEstimate, RemembersNoMoreThanThePoolHas) {
  DemandEstimate demand;
  demand.Report(100 * kRate, Seconds(3), kRate);
  demand.Report(0, Seconds(3), kRate);
  EXPECT_EQ(demand.PerSecond(false), kRate / 2);
}

class WaitingCostTest : public testing::Test {
 protected:
  static constexpr Duration kLease = Seconds(10);
  static Timestamp At(int seconds) { return Timestamp(Seconds(seconds)); }
  WaitingCost waiting_;
};

TEST_F(WaitingCostTest, KeepsItsPlaceUntilItIsSpent) {
  waiting_.Report(2500, 2000, At(1), kLease);
  waiting_.Report(2600, 2000, At(4), kLease);
  EXPECT_EQ(waiting_.cost(), 2600u);
  EXPECT_EQ(waiting_.since(), At(1));
  waiting_.Report(0, 2600, At(5), kLease);
  EXPECT_EQ(waiting_.cost(), 0u);
  waiting_.Report(2500, 2000, At(6), kLease);
  EXPECT_EQ(waiting_.since(), At(6));
}

TEST_F(WaitingCostTest, GoesToTheEndAfterALeaseWithTheBurst) {
  waiting_.Report(2500, 2000, At(1), kLease);
  waiting_.Report(2500, 2500, At(5), kLease);
  waiting_.Report(2500, 2500, At(14), kLease);
  EXPECT_EQ(waiting_.since(), At(1));
  waiting_.Report(2500, 2500, At(15), kLease);
  EXPECT_EQ(waiting_.since(), At(15));
  waiting_.Report(2500, 2500, At(24), kLease);
  EXPECT_EQ(waiting_.since(), At(15)) << "a turn of its own begins";
}

}  // namespace
}  // namespace holdfast::quota
