// Tests TierCache, TierMembership and Renewer, and the cycle in which RegionController runs them.
#include "common/base/log.h"
#include "service/region/region_controller.h"
#include "service/region/testing/fake_region.h"

namespace holdfast::region {
namespace {

using TierCacheTest = TierFixture;

TEST_F(TierCacheTest, RecordCountsAsUnchangedFromWhenItWasFirstSeen) {
  EXPECT_EQ(cache_.RegionUnchangedFor("b", now_), Duration{});
  Sync();
  EXPECT_FALSE(cache_.IsRenewing("b", now_));
  now_ += Seconds(5);
  Sync();
  EXPECT_EQ(cache_.RegionUnchangedFor("b", now_), Seconds(5));
  RenewRegionB();
  Sync();
  EXPECT_EQ(cache_.RegionUnchangedFor("b", now_), Duration{});
  EXPECT_TRUE(cache_.IsRenewing("b", now_ + kValidity / 2));
  EXPECT_FALSE(cache_.IsRenewing("b", now_ + kValidity / 2 + Millis(1)));
}

TEST_F(TierCacheTest, NewEraStartsAllWaitsAgain) {
  Sync();
  now_ += Seconds(5);
  Write([](TierTxn& txn) { txn.EditMeta().era = 2; });
  Sync();
  EXPECT_EQ(cache_.DomainUnchangedFor("us", now_), Duration{});
}

TEST_F(TierCacheTest, WatchEventOutlivesAnOlderResponseAndADamagedOneIsSkipped) {
  Sync();
  const TierSnapshot older = Read();
  Write([](TierTxn& txn) { txn.EditDomain("us").frozen = true; });
  etcd::WatchChanges events;
  ASSERT_TRUE(etcd_.ChangesSince(older.revision + 1, prefix(), events));
  events.changes.push_back({false, {prefix() + "/region/z", "damaged", 99, 99}});
  EXPECT_TRUE(cache_.OnWatchEvents(events, now_));
  EXPECT_EQ(cache_.latest().FindRegion("z"), nullptr);
  cache_.OnRead(older, /*continues=*/true, now_);
  EXPECT_TRUE(cache_.latest().FindDomain("us")->frozen);
  EXPECT_FALSE(cache_.last_read().FindDomain("us")->frozen);
}

class TierMembershipTest : public TierFixture {
 protected:
  // Returns the state of a new leader that reads the tier with one change.
  MembershipState StateAfter(const std::function<void(TierSnapshot&)>& change) {
    TierSnapshot tier = Read();
    change(tier);
    TierMembership membership(region_);
    membership.OnRead(tier, {});
    return membership.state();
  }
};

TEST_F(TierMembershipTest, ClassifiesTheOwnRecord) {
  const auto own = [](TierSnapshot& tier) -> RegionRecord& { return tier.regions["a"].record; };
  EXPECT_EQ(StateAfter([&](TierSnapshot& t) { own(t).leader_epoch = 5; }),
            MembershipState::kMember);
  EXPECT_EQ(StateAfter([&](TierSnapshot& t) { own(t).leader_epoch = 6; }),
            MembershipState::kDeposed);
  EXPECT_EQ(StateAfter([&](TierSnapshot& t) { own(t).removed = true; }), MembershipState::kRemoved);
  EXPECT_EQ(StateAfter([&](TierSnapshot& t) { own(t).region.log_id = {7}; }),
            MembershipState::kNameTaken);
  EXPECT_EQ(StateAfter([](TierSnapshot& t) { t.regions.erase("a"); }), MembershipState::kNotJoined);
}

TEST_F(TierMembershipTest, TierThatShowsLessThanTheLogHasLostState) {
  Sync();
  constexpr MembershipState kLost = MembershipState::kTierLostState;
  EXPECT_EQ(StateAfter([](TierSnapshot& t) { t = {}; }), kLost);
  EXPECT_EQ(StateAfter([](TierSnapshot& t) { t.etcd_cluster = 2; }), kLost);
  EXPECT_EQ(StateAfter([](TierSnapshot& t) { t.meta.record.stopped = true; }), kLost);
  EXPECT_EQ(StateAfter([](TierSnapshot& t) { t.domains["us"].record.version = 0; }), kLost);
  EXPECT_EQ(StateAfter([](TierSnapshot& t) { t.regions["b"].record.region.ceiling = 1; }), kLost);
  EXPECT_EQ(StateAfter([](TierSnapshot& t) { t.meta.record.id = {8}; }),
            MembershipState::kTierUnusable);
}

TEST_F(TierMembershipTest, EraThatWasBehindAnotherRegionStaysLostAndIsStopped) {
  Sync();
  membership_.OnRead(Read(), {1, etcd_.revision() + 1});
  RenewRegionB();
  Sync();
  EXPECT_STREQ(membership_.AlarmCode(), "TIER_LOST_STATE");
  TierTxn txn = NewTxn();
  membership_.PlanStop(cache_.latest(), txn);
  RunTxn(txn);
  EXPECT_TRUE(Read().meta.record.stopped);
}

using RenewerTest = TierFixture;

TEST_F(RenewerTest, RenewalThatAnEarlierAttemptAppliedCountsFromThatAttempt) {
  Sync();
  TierTxn txn = NewTxn();
  renewer_.AddRenewal(txn);
  const RegionRecord written = txn.EditRegion("a");
  renewer_.BeginAttempt(1, /*renews=*/true, {}, now_);
  renewer_.OnFailure(now_ + Seconds(1));
  EXPECT_FALSE(renewer_.MaySend(now_ + Seconds(1)));
  const BootTime retry = now_ + Seconds(2);
  renewer_.BeginAttempt(2, /*renews=*/true, {}, retry);
  EXPECT_FALSE(renewer_.IsAwaiting(1));
  const Renewer::Request request = renewer_.OnResponse(retry);
  EXPECT_EQ(renewer_.Confirm(request, written, /*succeeded=*/false, retry), now_);
  EXPECT_EQ(renewer_.Confirm(request, written, /*succeeded=*/true, retry), retry);
  EXPECT_FALSE(renewer_.IsDue(retry + kValidity / 4 - Millis(1)));
  EXPECT_EQ(renewer_.Confirm(request, *Read().FindRegion("a"), false, retry), std::nullopt);
  EXPECT_TRUE(renewer_.IsDue(retry));
}

TEST_F(RenewerTest, GapRestartsTheTimeOfSteadyRenewals) {
  RenewFor(Seconds(4));
  EXPECT_EQ(renewer_.RenewingFor(now_), Seconds(4));
  EXPECT_FALSE(renewer_.NeedsFailsafe(now_ + kValidity / 2));
  now_ += kValidity / 2 + Millis(1);
  EXPECT_TRUE(renewer_.NeedsFailsafe(now_));
  EXPECT_EQ(renewer_.RenewingFor(now_), std::nullopt);
  RenewFor(Seconds(1));
  EXPECT_EQ(renewer_.RenewingFor(now_), Seconds(1));
}

TEST_F(RenewerTest, RenewalKeepsTheCeilingAboveTheFloorOfATakenDomain) {
  Sync();
  region_.settings.token_step = 100;
  EXPECT_FALSE(renewer_.IsCeilingLow());
  TierTxn txn = NewTxn();
  txn.EditDomain("us").owner = "a";
  txn.EditDomain("us").floor = kCeilingOfB;
  renewer_.AddRenewal(txn);
  EXPECT_EQ(txn.EditRegion("a").region.ceiling, kCeilingOfB + 100);
  EXPECT_EQ(txn.EditRegion("a").region.client_addresses, std::vector<std::string>{"client:1"});
}

class RegionControllerTest : public TierFixture, private Transport {
 protected:
  RegionControllerTest() { log::SetLevel(log::Level::kNone); }

  // Runs one step, which must send a transaction, and delivers the tier's response.
  void Exchange() {
    controller_.Advance(now_);
    ASSERT_TRUE(in_flight_.has_value());
    controller_.OnTierResponse(call_, etcd_.Run(*std::exchange(in_flight_, std::nullopt)), now_);
  }

  std::uint64_t call_ = 0;
  std::optional<etcd::Txn> in_flight_;
  bool watching_ = false;
  ProcessState process_;
  RegionController controller_{region_, region_, *this, process_, now_};

 private:
  void SendToTier(std::uint64_t call, const etcd::Txn& txn, Duration /*timeout*/) override {
    call_ = call;
    in_flight_ = txn;
  }
  void WatchTier(std::uint64_t /*watch*/, etcd::Revision /*from*/) override { watching_ = true; }
  void StopTierWatch() override { watching_ = false; }
  void OpenLink(const std::string&, std::uint64_t, const std::string&) override { FAIL(); }
  void SendFrame(const std::string&, std::uint64_t, std::string) override { FAIL(); }
  void CloseLink(const std::string&) override { FAIL(); }
};

TEST_F(RegionControllerTest, FirstRegionCreatesTheTierAndItsRenewalCountsAfterTheCommit) {
  etcd_ = etcd::FakeEtcd();
  Exchange();
  EXPECT_EQ(controller_.membership().state(), MembershipState::kNotJoined);
  Exchange();
  EXPECT_TRUE(controller_.membership().is_member());
  EXPECT_TRUE(watching_);
  EXPECT_EQ(process_.counters.renewals, 0U);
  region_.Commit(now_);
  EXPECT_EQ(process_.counters.renewals, 1U);
  EXPECT_EQ(region_.topology().FindRegion("a")->number, 1U);
}

}  // namespace
}  // namespace holdfast::region
