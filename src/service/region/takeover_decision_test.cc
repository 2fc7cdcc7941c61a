// Tests each condition of the takeover rule at its boundary.
#include "service/region/takeover_decision.h"

#include <gtest/gtest.h>

namespace holdfast::region {
namespace {

// The facts just allow a promotion.
class TakeoverDecisionTest : public ::testing::Test {
 protected:
  TakeoverDecision Decide() const { return DecideTakeover(facts_); }

  TakeoverFacts facts_{.validity = Seconds(6),
                       .takeover_delay = Seconds(60),
                       .known_to_all_regions = true,
                       .renewing_for = Seconds(3),
                       .owner_silent_for = Millis(6170),
                       .all_namespaces_fenced = true,
                       .ownership_logged = true};
};

TEST_F(TakeoverDecisionTest, WaitsForTheValidityWithDriftAndMargin) {
  EXPECT_EQ(Decide(), TakeoverDecision::kTakeOver);
  facts_.owner_silent_for -= Millis(1);
  EXPECT_EQ(Decide(), TakeoverDecision::kOwnerNotExpired);
}

TEST_F(TakeoverDecisionTest, SilenceCountsOnlyIfThisRegionHasBeenRenewing) {
  facts_.owner_silent_for = Seconds(1000);
  facts_.renewing_for = Millis(2999);
  EXPECT_EQ(Decide(), TakeoverDecision::kOwnerNotExpired);
  facts_.renewing_for.reset();
  EXPECT_EQ(Decide(), TakeoverDecision::kOwnerNotExpired);
}

TEST_F(TakeoverDecisionTest, AdvisoryDomainWaitsForTheTakeoverDelay) {
  facts_.all_namespaces_fenced = false;
  facts_.owner_silent_for = Millis(59'999);
  EXPECT_EQ(Decide(), TakeoverDecision::kWaitForAdvisoryOwner);
  facts_.owner_silent_for = Seconds(60);
  EXPECT_EQ(Decide(), TakeoverDecision::kTakeOver);
}

TEST_F(TakeoverDecisionTest, DomainIsNotPromotedTwiceWithinTheTakeoverDelay) {
  facts_.promoted_ago = Millis(59'999);
  EXPECT_EQ(Decide(), TakeoverDecision::kPromotedRecently);
  facts_.promoted_ago = Seconds(60);
  EXPECT_EQ(Decide(), TakeoverDecision::kTakeOver);
  facts_.ownership_logged = false;
  EXPECT_EQ(Decide(), TakeoverDecision::kOwnershipNotLogged);
}

TEST_F(TakeoverDecisionTest, FreezeAndClockDriftStopOnlyTheAutomaticPromotion) {
  facts_.owner_clock_drifts = true;
  EXPECT_EQ(Decide(), TakeoverDecision::kClockDrift);
  facts_.frozen = true;
  EXPECT_EQ(Decide(), TakeoverDecision::kFrozen);
  EXPECT_TRUE(HasOwnerExpired(facts_));
}

TEST_F(TakeoverDecisionTest, ReleasedDomainGoesToItsSuccessorAndAfterAValidityBackToItsOwner) {
  facts_.released = facts_.released_by_this_region = true;
  facts_.frozen = true;
  facts_.owner_silent_for = {};
  facts_.domain_unchanged_for = Millis(5999);
  EXPECT_EQ(Decide(), TakeoverDecision::kWaitForSuccessor);
  facts_.domain_unchanged_for = Seconds(6);
  EXPECT_EQ(Decide(), TakeoverDecision::kTakeOver);
  facts_.domain_unchanged_for = {};
  facts_.released_to_this_region = true;
  EXPECT_EQ(Decide(), TakeoverDecision::kTakeOver);
}

TEST_F(TakeoverDecisionTest, ThirdRegionTakesAReleasedDomainOnlyFromASilentOwner) {
  facts_.released = true;
  EXPECT_EQ(Decide(), TakeoverDecision::kWaitForSuccessor);
  facts_.domain_unchanged_for = Seconds(6);
  EXPECT_EQ(Decide(), TakeoverDecision::kTakeOver);
  facts_.owner_silent_for = {};
  EXPECT_EQ(Decide(), TakeoverDecision::kOwnerNotExpired);
}

TEST_F(TakeoverDecisionTest, RegionThatOthersDoNotKnowTakesNothing) {
  facts_.known_to_all_regions = false;
  EXPECT_EQ(Decide(), TakeoverDecision::kNotKnownToAllRegions);
  facts_.released = facts_.released_to_this_region = true;
  EXPECT_EQ(Decide(), TakeoverDecision::kNotKnownToAllRegions);
}

}  // namespace
}  // namespace holdfast::region
