// Tests the classes that decide which domains this region serves: DomainValidity, PeerRegions,
// DomainTakeover and DomainHandover.
#include "service/region/domain_handover.h"
#include "service/region/domain_takeover.h"
#include "service/region/domain_validity.h"
#include "service/region/testing/fake_region.h"

namespace holdfast::region {
namespace {

class DomainValidityTest : public TierFixture {
 protected:
  DomainValidityTest() { Sync(); }

  PeerRegions peers_{region_, "a"};
  DomainValidity validity_{region_, region_, cache_, membership_, renewer_};
};

TEST_F(DomainValidityTest, RenewalLetsOnlyOwnDomainsBeServedForLessThanAValidity) {
  EXPECT_FALSE(validity_.Serves("eu", 1, now_));
  EXPECT_EQ(validity_.ExtendByRenewal(region_.topology(), now_).size(), 1U);
  EXPECT_TRUE(validity_.Serves("eu", 1, now_ + Millis(5832)));  // 6 s / 1.02 - 50 ms
  EXPECT_FALSE(validity_.Serves("eu", 1, now_ + Millis(5833)));
  EXPECT_FALSE(validity_.Serves("us", 1, now_));
  EXPECT_TRUE(validity_.ExtendByRenewal(region_.topology(), now_).empty());
}

TEST_F(DomainValidityTest, ValidityDoesNotCarryOverToTheNextEpoch) {
  validity_.ExtendByRenewal(region_.topology(), now_);
  Write([](TierTxn& txn) { ++txn.EditDomain("eu").epoch; });
  Sync();
  EXPECT_FALSE(validity_.Serves("eu", 1, now_));
  EXPECT_FALSE(validity_.Serves("eu", 2, now_));
}

TEST_F(DomainValidityTest, FailsafeNeedsEveryPromiseAndCountsFromTheRequest) {
  Write([](TierTxn& txn) { txn.EditRegion("c").region.number = 3; });
  Sync();
  now_ += kValidity;
  validity_.ExtendByPromises(peers_, now_);
  ASSERT_EQ(region_.messages.size(), 2U);
  const BootTime later = now_ + Seconds(1);
  for (const FakeRegion::Message& message : std::exchange(region_.messages, {})) {
    EXPECT_FALSE(validity_.Serves("eu", 1, later));
    engine::Reply reply{0, core::Outcome(core::Promised{message.region, {{"eu", 1}}})};
    message.callback(reply, later);
    validity_.ExtendByPromises(peers_, later);
  }
  EXPECT_TRUE(validity_.Serves("eu", 1, later));
  EXPECT_FALSE(validity_.Serves("eu", 1, now_ + kValidity));
}

TEST_F(DomainValidityTest, LapseIsLoggedOnceAndClearedByTheNextRenewal) {
  validity_.ExtendByRenewal(region_.topology(), now_);
  now_ += kValidity;
  validity_.LogLapses(now_);
  validity_.LogLapses(now_);
  EXPECT_EQ(region_.proposals.size(), 1U);
  region_.Commit(now_);
  EXPECT_TRUE(region_.StateOf("eu").lapsed);
  validity_.ExtendByRenewal(region_.topology(), now_);
  validity_.LogLapses(now_);
  region_.Commit(now_);
  EXPECT_FALSE(region_.StateOf("eu").lapsed);
}

TEST(ClockDriftDetectorTest, ReportsOnlyWhatNetworkDelaysCannotExplain) {
  const auto drifts = [](Duration remote_elapsed) {
    const BootTime start{};
    ClockDriftDetector detector;
    detector.AddReading(start, start, start + Millis(100), Seconds(60));
    detector.AddReading(start + Seconds(10), start + remote_elapsed, start + Millis(10'100),
                        Seconds(60));
    return detector.drifts();
  };
  EXPECT_FALSE(drifts(Millis(10'300)));
  EXPECT_TRUE(drifts(Millis(10'310)));
  EXPECT_FALSE(drifts(Millis(9710)));
  EXPECT_TRUE(drifts(Millis(9700)));
}

class DomainTakeoverTest : public TierFixture {
 protected:
  TierTxn PlanDue() const {
    TierTxn txn = NewTxn();
    takeover_.PlanDueTakeovers(txn, now_);
    return txn;
  }
  void AddAdvisoryNamespace() {
    Write([](TierTxn& txn) {
      txn.EditDomain("us").namespaces.push_back({"us.y", {}, Seconds(7)});
    });
  }

  PeerRegions peers_{region_, "a"};
  DomainTakeover takeover_{region_, cache_, renewer_, peers_};
};

TEST_F(DomainTakeoverTest, PromotionStartsAboveTheOwnersCeilingAndBlocksAdvisoryNamespaces) {
  AddAdvisoryNamespace();
  Sync();
  RenewFor(Seconds(59));
  EXPECT_TRUE(PlanDue().empty());
  RenewFor(Seconds(1));
  RunTxn(PlanDue());
  const core::Domain& us = *region_.topology().FindDomain("us");
  EXPECT_TRUE(us.IsHeldBy("a") && us.promoted);
  EXPECT_EQ(us.epoch, 2U);
  EXPECT_EQ(us.floor, kCeilingOfB);
  EXPECT_EQ(us.namespaces[1].initial_block, Seconds(7));
}

TEST_F(DomainTakeoverTest, PromotionFailsIfTheOwnerRenewsMeanwhile) {
  Sync();
  RenewFor(OwnerExpiryTime(kValidity));
  const TierTxn txn = PlanDue();
  ASSERT_FALSE(txn.empty());
  RenewRegionB();
  EXPECT_FALSE(etcd_.Run(txn.Build(prefix())).succeeded);
}

TEST_F(DomainTakeoverTest, ReleasedDomainIsTakenAtOnceWithoutABlockOrATokenJump) {
  AddAdvisoryNamespace();
  Write([](TierTxn& txn) {
    core::Domain& us = txn.EditDomain("us");
    us.released = true;
    us.successor = "a";
    us.floor = 17;
  });
  Sync();
  RunTxn(PlanDue());
  const core::Domain& us = *region_.topology().FindDomain("us");
  EXPECT_TRUE(us.IsHeldBy("a") && !us.promoted);
  EXPECT_EQ(us.floor, 17U);
  EXPECT_EQ(us.namespaces[1].initial_block, Duration{});
}

class DomainHandoverTest : public TierFixture {
 protected:
  DomainHandoverTest() {
    Sync();
    region_.Apply({{}, {}, core::DrainDomain{{}, {"eu", 1}, "b"}});
  }

  PeerRegions peers_{region_, "a"};
  RunSender runs_{region_, region_, peers_};
  DomainHandover handover_{region_, region_, cache_, renewer_, runs_};
};

TEST_F(DomainHandoverTest, ReleaseNeedsAWorkingTierAndReachesTheLogFirst) {
  handover_.ReleaseDrainedDomains(now_);
  EXPECT_FALSE(handover_.is_releasing());
  RenewFor({});
  handover_.ReleaseDrainedDomains(now_);
  EXPECT_TRUE(handover_.is_releasing());
  TierTxn txn = NewTxn();
  handover_.PlanReleases(txn, now_);
  EXPECT_TRUE(txn.empty());
  region_.Commit(now_);
  handover_.PlanReleases(txn, now_);
  EXPECT_TRUE(txn.domains().at("eu").released);
  EXPECT_EQ(txn.domains().at("eu").successor, "b");
}

TEST_F(DomainHandoverTest, ReleaseWaitsForTheSuccessorsRenewalForAQuarterValidityAtMost) {
  RenewFor(kValidity / 4);
  handover_.ReleaseDrainedDomains(now_);
  RenewFor(kValidity / 4 - Millis(1));
  handover_.ReleaseDrainedDomains(now_);
  EXPECT_FALSE(handover_.is_releasing());
  RenewFor(Millis(1));
  handover_.ReleaseDrainedDomains(now_);
  EXPECT_TRUE(handover_.is_releasing());
}

}  // namespace
}  // namespace holdfast::region
