// Tests what a region records for a successor, and what a new log does with such a record.
#include "service/region/succession.h"

#include <gtest/gtest.h>

#include "common/base/planted.h"
#include "service/region/testing/fake_region.h"
#include "service/region/token_raiser.h"

namespace holdfast::region {
namespace {

class SuccessionTest : public TierFixture {
 protected:
  static constexpr core::BlockTimes kPromise{Seconds(700), Seconds(80)};

  // Makes the record of region a one of another log.
  void WriteEarlierLog(const core::BlockTimes& promise, bool removed = true) {
    Write([&](TierTxn& txn) {
      RegionRecord& record = txn.EditRegion("a");
      record.region.log_id = {7};
      record.removed = removed;
      record.longest_promise = promise;
    });
  }
  // Runs a new leader's token raiser until it has committed what it proposes.
  void RunLeader() {
    TokenRaiser raiser(region_, region_);
    raiser.OnTierRead(Read());
    raiser.Advance(now_);
    EXPECT_EQ(raiser.IsBehind(), !region_.proposals.empty());
    region_.Commit(now_);
    EXPECT_FALSE(raiser.IsBehind());
  }
  core::BlockTimes BlockOfNewNamespaces() const {
    const core::Machine& machine = region_.machine();
    return std::get<core::BlocksView>(machine.Answer(core::ListBlocks{}, machine.now())).others;
  }
  // Returns the promise about locks that the next renewal records.
  Duration Renew() {
    TierTxn txn = NewTxn();
    renewer_.AddRenewal(txn);
    renewer_.BeginAttempt(1, /*renews=*/true, {}, now_);
    renewer_.OnResponse(now_);
    RunTxn(txn);
    return Read().FindRegion("a")->longest_promise.locks;
  }
  void SetTtlMax(Duration ttl_max) {
    core::PolicyPatch patch;
    patch.ttl_max = ttl_max;
    const core::ChangeNamespace change{core::NamespaceVerb::kSet, "default", patch};
    ASSERT_TRUE(core::Succeeded(region_.Apply({{}, {}, change})));
  }
};

TEST_F(SuccessionTest, ANewNameAndTheLogOfTheRecordOweNothing) {
  EXPECT_EQ(PlanSuccession(Read(), "c", {3}), Succession{});
  EXPECT_EQ(PlanSuccession(Read(), "a", region_.log_id()), Succession{});
  RunLeader();
  EXPECT_EQ(BlockOfNewNamespaces(), core::BlockTimes{});
}

TEST_F(SuccessionTest, AnotherLogOwesTheRecordedPromiseWhetherOrNotTheRegionWasRemoved) {
  for (const bool removed : {false, true}) {
    WriteEarlierLog(kPromise, removed);
    EXPECT_EQ(PlanSuccession(Read(), "a", region_.log_id()), (Succession{kCeilingOfB, kPromise}));
  }
  const PlantBug bug(Bug::kNewLogSkipsBlock);
  EXPECT_EQ(PlanSuccession(Read(), "a", region_.log_id()), (Succession{kCeilingOfB, {}}));
}

TEST_F(SuccessionTest, ARecordWithoutAPromiseBlocksLikeARecoveryWithoutState) {
  WriteEarlierLog({});
  const core::BlockTimes block = PlanSuccession(Read(), "a", region_.log_id()).block;
  EXPECT_EQ(block.locks, 7 * Seconds(86'400));
  EXPECT_GT(block.quota, Seconds(120));
}

TEST_F(SuccessionTest, ALogWhoseTokensAreHighEnoughIsStillBlockedButOnlyOnce) {
  WriteEarlierLog(kPromise);
  region_.Apply({{}, {}, core::BeginRecovery{2 * kCeilingOfB, {}, {}}});
  RunLeader();
  EXPECT_EQ(BlockOfNewNamespaces(), kPromise);
  region_.Apply({"admin", {}, core::LiftBlock{{}, "all clients have stopped"}});
  RunLeader();
  EXPECT_EQ(BlockOfNewNamespaces(), core::BlockTimes{});
}

TEST_F(SuccessionTest, ARecoveredLogKeepsItsOwnBlock) {
  WriteEarlierLog(kPromise);
  region_.Apply({{}, {}, core::BeginRecovery{0, {}, {Seconds(30), Seconds(30)}}});
  RunLeader();
  EXPECT_LE(BlockOfNewNamespaces().locks, Seconds(30));
  EXPECT_GE(region_.machine().last_token(), kCeilingOfB);
}

TEST_F(SuccessionTest, ARestoredLogWhoseBlockHasEndedGetsNoOther) {
  Sync();
  WriteEarlierLog(kPromise);
  region_.Apply({{}, {}, core::BeginRecovery{}});
  RunLeader();
  EXPECT_EQ(BlockOfNewNamespaces(), core::BlockTimes{});
}

TEST_F(SuccessionTest, TheRecordedPromiseGrowsAtOnceAndShrinksOnlyWhenNoLeaseNeedsIt) {
  Sync();
  EXPECT_EQ(Renew(), Seconds(620));
  SetTtlMax(Seconds(3600));
  EXPECT_EQ(Renew(), Seconds(3620));
  core::Acquire acquire;
  acquire.resource = "long";
  acquire.request_id = "request-of-the-long-lease";
  acquire.ttl = Seconds(1800);
  ASSERT_TRUE(core::Succeeded(region_.Apply({"app", "default", acquire})));
  SetTtlMax(Seconds(60));
  EXPECT_EQ(Renew(), Seconds(3620));
  for (int renewal = 0; renewal < 64; ++renewal) {
    Renew();
  }
  EXPECT_EQ(Renew(), Seconds(1820));
}

TEST_F(SuccessionTest, TheRestOfABlockIsPassedOnToTheNextSuccessor) {
  region_.Apply({{}, {}, core::RaiseTokens{{}, 0, {Seconds(5000), Seconds(80)}}});
  Sync();
  EXPECT_GT(Renew(), Seconds(4999));
}

}  // namespace
}  // namespace holdfast::region
