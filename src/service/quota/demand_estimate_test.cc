// Tests DemandEstimate and WaitingCost.
#include "service/quota/demand_estimate.h"

#include <gtest/gtest.h>

namespace holdfast::quota {
namespace {

constexpr MilliTokens kRate = 1'000'000;

TEST(DemandEstimate, RisesAtOnceAndFallsSlowly) {
  DemandEstimate demand;
  demand.Update(400, Seconds(3), kRate);
  EXPECT_EQ(demand.PerSecond(false), 400u);
  demand.Update(200, Seconds(3), kRate);
  EXPECT_EQ(demand.PerSecond(false), 300u);
  demand.Update(200, Seconds(60), kRate);
  EXPECT_EQ(demand.PerSecond(false), 200u);
}

TEST(DemandEstimate, FallsAtOnceUnderContention) {
  DemandEstimate demand;
  demand.Update(400, Seconds(3), kRate);
  demand.Update(200, Millis(1), kRate);
  EXPECT_EQ(demand.PerSecond(true), 200u);
}

TEST(DemandEstimate, ManyShortWindowsFallNoFasterThanALongOne) {
  DemandEstimate demand;
  demand.Update(400'000, Seconds(3), kRate);
  for (int i = 0; i < 30; ++i) {
    demand.Update(0, Millis(100), kRate);
  }
  EXPECT_GE(demand.PerSecond(false), 200'000u);
}

TEST(DemandEstimate, IsCappedAtThePoolsRate) {
  DemandEstimate demand;
  demand.Update(100 * kRate, Seconds(3), kRate);
  demand.Update(0, Seconds(3), kRate);
  EXPECT_EQ(demand.PerSecond(false), kRate / 2);
}

class WaitingCostTest : public testing::Test {
 protected:
  static constexpr Duration kLease = Seconds(10);
  static Timestamp At(int seconds) { return Timestamp(Seconds(seconds)); }
  WaitingCost waiting_;
};

TEST_F(WaitingCostTest, KeepsItsPlaceUntilItIsSpent) {
  waiting_.Update(2500, 2000, At(1), kLease);
  waiting_.Update(2600, 2000, At(4), kLease);
  EXPECT_EQ(waiting_.cost(), 2600u);
  EXPECT_EQ(waiting_.since(), At(1));
  waiting_.Update(0, 2600, At(5), kLease);
  EXPECT_EQ(waiting_.cost(), 0u);
  waiting_.Update(2500, 2000, At(6), kLease);
  EXPECT_EQ(waiting_.since(), At(6));
}

TEST_F(WaitingCostTest, LosesItsPlaceAfterALeaseWithEnoughBurst) {
  waiting_.Update(2500, 2000, At(1), kLease);
  waiting_.Update(2500, 2500, At(5), kLease);
  waiting_.Update(2500, 2500, At(14), kLease);
  EXPECT_EQ(waiting_.since(), At(1));
  waiting_.Update(2500, 2500, At(15), kLease);
  EXPECT_EQ(waiting_.since(), At(15));
  waiting_.Update(2500, 2500, At(24), kLease);
  EXPECT_EQ(waiting_.since(), At(15)) << "a new turn begins";
}

}  // namespace
}  // namespace holdfast::quota
