// Tests what operators and clients do with healthy regions: forwarding, moves, promotions,
// policies, aliases, and adding or removing a region.
#include "tests/cluster/region_fixture.h"

namespace holdfast::sim {
namespace {

using core::NamespaceVerb;

class RegionSteering : public RegionsTest {
 protected:
  Duration PromotionBlockOf(const std::string& name) {
    core::RegionsView view = View(kB);
    return core::FindByName(core::FindByName(view.topology.domains, "eu")->namespaces, name)
        ->promotion_block;
  }
  static core::Command Alias(const std::string& name, const std::string& target) {
    return {"operator", {}, core::SetAlias{{}, name, target, 0}};
  }
  static core::Command Delete(const std::string& name) {
    return {"operator", {}, core::ChangeNamespace{NamespaceVerb::kDelete, name, {}}};
  }
};

TEST_F(RegionSteering, AnyNodeAnswersForAnyDomainAndSaysWhereItIs) {
  StartRegions();
  // The first request of a node waits for the link's handshake.
  for (const int node : {0, 1}) {
    sim().region(kB).Serve(node, Lock("eu.fenced"), [](const engine::Reply& /*reply*/) {});
  }
  RunFor(Seconds(1));
  for (int i = 0; i < 8; ++i) {
    const BootTime sent = Now();
    const engine::Reply reply = sim().Call(kB, Lock("eu.fenced"));
    ASSERT_NE(reply.home, nullptr);
    EXPECT_EQ(reply.home->domain + "@" + reply.home->region, "eu@a");
    EXPECT_LT(Now() - sent, Millis(200));  // This is one round trip.
  }
  EXPECT_EQ(ErrorOf(kB, Lock("asia.fenced")).message, "domain asia is not known in region b");
  EXPECT_EQ(ErrorOf(kB, Lock("eu.nothing")).code, ErrorCode::kNotFound);
  const auto refused = sim().WatchesOf(kB, 0).Subscribe({"eu.fenced", "", false}, 0, [] {});
  EXPECT_EQ(refused.refusal.field + "=" + refused.refusal.limit, "endpoints=node0,node1");
}

TEST_F(RegionSteering, MoveOfAFencedDomainTakesFourRoundTripsAtMost) {
  StartRegions();
  const core::Token before = TokenOf(kA, "eu.fenced", "x");
  ASSERT_TRUE(Do<core::Steered>(kA, SteerCommand(SteerVerb::kMove, "eu", "b")).has_value());
  TimeUntilServedBy("eu", -1);
  EXPECT_LT(TimeUntilServedBy("eu", kB), Millis(600));
  RunFor(Millis(500));
  EXPECT_GT(TokenOf(kA, "eu.fenced", "x"), before);
}

TEST_F(RegionSteering, TheDryRunOfAMoveCountsTheOwnersLocksInAnyRegion) {
  StartRegions();
  TokenOf(kA, "eu.fenced", "x");
  for (const int asked : {kA, kB}) {
    for (const std::string to : {"b", "nowhere"}) {
      const engine::Reply reply = sim().Call(asked, core::Query(core::PlanMove{{}, "eu", to}));
      const auto& plan = std::get<core::MovePlanView>(std::get<core::View>(reply.answer));
      EXPECT_EQ(plan.from, "a");
      if (to == "b") {
        EXPECT_EQ(core::FindByName(plan.namespaces, "eu.fenced")->holds, 1U);
      }
      EXPECT_EQ(plan.refusal, to == "b" ? "" : "there is no region nowhere");
    }
  }
  EXPECT_EQ(TokenOf(kA, "eu.fenced", "x"), 0U) << "the lock is still held";
}

// A transaction takes 300 ms here, as when a witness leads the tier.
TEST_F(RegionSteering, MoveTakesTwoTransactionsWheneverItIsRequested) {
  StartRegions();
  sim().latency = Millis(150);
  for (int turn = 0; turn < 30; ++turn) {
    const int successor = turn % 2 == 0 ? kB : kA;
    RunFor(Seconds(6) + turn * Millis(50));
    sim().Send(kA + kB - successor,
               SteerCommand(SteerVerb::kMove, "eu", MultiRegionSim::NameOf(successor)),
               [](const engine::Reply& /*reply*/) {});
    EXPECT_LT(TimeUntilServedBy("eu", -1), Seconds(2)) << turn;
    EXPECT_LT(TimeUntilServedBy("eu", successor), Millis(680)) << turn;
  }
}

TEST_F(RegionSteering, MoveDrainsAdvisoryNamespacesAndBlocksNothing) {
  StartRegions();
  ASSERT_EQ(Create(kB, "eu.advisory"), NamespaceResult::kOk);
  const auto held = Do<core::Granted>(kA, Lock("eu.advisory", "x"));
  ASSERT_TRUE(held.has_value());
  EXPECT_EQ(Do<core::Steered>(kB, SteerCommand(SteerVerb::kMove, "eu", "b"))->result,
            SteerResult::kPending);
  const auto renewal =
      Do<core::NotRenewed>(kA, {"p", "eu.advisory", core::Renew{"x", held->lease_id}});
  ASSERT_TRUE(renewal.has_value());
  EXPECT_EQ(renewal->reason, "the domain moves to region b");
  EXPECT_EQ(TokenOf(kA, "eu.advisory"), 0U);
  EXPECT_GT(TokenOf(kA, "eu.fenced"), 0U);
  EXPECT_EQ(TimeUntilServedBy("eu", kB, Seconds(10)), Seconds(10));
  ASSERT_TRUE(Do<core::Released>(kA, {"p", "eu.advisory", core::Release{"x", held->lease_id}}));
  EXPECT_LT(TimeUntilServedBy("eu", kB), Seconds(1));
  RunFor(Millis(100));
  EXPECT_GT(TokenOf(kB, "eu.advisory", "x"), held->token);
}

TEST_F(RegionSteering, MoveWaitsForAHolderThatIsGoneAndCanBeCancelled) {
  StartRegions();
  ASSERT_EQ(Create(kA, "eu.advisory"), NamespaceResult::kOk);
  ASSERT_GT(TokenOf(kA, "eu.advisory", "x"), 0U);
  const BootTime granted = Now();
  ASSERT_TRUE(Do<core::Steered>(kA, SteerCommand(SteerVerb::kMove, "eu", "b")).has_value());
  EXPECT_EQ(Steer(kA, SteerCommand(SteerVerb::kMove, "eu", "a")).result, SteerResult::kDone);
  EXPECT_GT(TokenOf(kA, "eu.advisory"), 0U);
  EXPECT_EQ(Steer(kA, SteerCommand(SteerVerb::kMove, "eu", "b")).result, SteerResult::kDone);
  EXPECT_GT(Now() - granted, kTtl + Seconds(1));
}

TEST_F(RegionSteering, MoveToAnUnknownRegionIsRefusedAndAnUnclaimedDomainIsTakenBack) {
  StartRegions();
  EXPECT_EQ(Steer(kA, SteerCommand(SteerVerb::kMove, "eu", "z")).message, "there is no region z");
  EXPECT_EQ(Steer(kA, SteerCommand(SteerVerb::kMove, "asia", "b")).message,
            "there is no domain asia");
  ASSERT_EQ(Steer(kA, SteerCommand(SteerVerb::kFreeze, "eu")).result, SteerResult::kDone);
  sim().Kill(kB);
  ASSERT_TRUE(Do<core::Steered>(kA, SteerCommand(SteerVerb::kMove, "eu", "b")).has_value());
  TimeUntilServedBy("eu", -1);
  EXPECT_LT(TimeUntilServedBy("eu", kA), kValidity + Seconds(1));
  EXPECT_EQ(sim().ServedEpoch(kA, "eu"), 2U);
  EXPECT_EQ(Steer(kA, SteerCommand(SteerVerb::kMove, "eu", "b")).message,
            "region b is not renewing in the global tier, so it may be down");
}

TEST_F(RegionSteering, RequestOfAnEarlierEpochIsNeverDone) {
  StartRegions();
  ASSERT_EQ(Steer(kA, SteerCommand(SteerVerb::kMove, "eu", "b")).result, SteerResult::kDone);
  core::Command late = Lock("eu.fenced", "x");
  late.domain_epoch = 1;
  std::optional<engine::Reply> reply;
  sim().region(kB).Serve(
      0, late, [&](engine::Reply&& response) { reply = std::move(response); },
      engine::Source::kOtherRegion);
  RunFor(Seconds(1));
  ASSERT_TRUE(reply.has_value());
  EXPECT_TRUE(std::holds_alternative<Error>(reply->answer));
  EXPECT_GT(TokenOf(kB, "eu.fenced", "x"), 0U);
}

TEST_F(RegionSteering, PromotionIsRefusedWhileTheOwnerLivesUnlessItIsForced) {
  StartRegions();
  const core::Token before = TokenOf(kA, "eu.fenced");
  core::Command promote = SteerCommand(SteerVerb::kPromote, "eu", "b");
  EXPECT_EQ(Steer(kA, promote).message,
            "region a is alive and still owns domain eu: move the domain instead");
  sim().checks = false;
  sim().CutOff(kA, kForEver);
  std::get<core::SteerRegions>(promote.body).force = true;
  const BootTime sent = Now();
  EXPECT_EQ(Steer(kB, promote).result, SteerResult::kDone);
  EXPECT_LT(Now() - sent, Seconds(1));
  EXPECT_GT(TokenOf(kB, "eu.fenced"), std::max(before, TokenOf(kA, "eu.fenced")));
}

TEST_F(RegionSteering, FrozenDomainIsPromotedByHandOnly) {
  StartRegions();
  ASSERT_EQ(Steer(kB, SteerCommand(SteerVerb::kFreeze, "eu")).result, SteerResult::kDone);
  sim().CutOff(kA, kForEver);
  RunFor(kValidity * 2 / 3);
  EXPECT_EQ(Steer(kB, SteerCommand(SteerVerb::kPromote, "eu")).result, SteerResult::kDone);
  EXPECT_EQ(sim().ServingRegion("eu"), kB);
}

TEST_F(RegionSteering, PromotionBlockGrowsAtOnceAndShrinksAfterOldLeasesEnd) {
  StartRegions();
  ASSERT_EQ(Create(kA, "eu.advisory"), NamespaceResult::kOk);
  const auto set = [&](bool fenced, Duration ttl) {
    return Change(kA, NamespaceCommand(NamespaceVerb::kSet, "eu.advisory", fenced, ttl));
  };
  ASSERT_EQ(set(false, Seconds(60)), NamespaceResult::kOk);
  ASSERT_GT(TokenOf(kA, "eu.advisory"), 0U);
  ASSERT_EQ(set(false, Seconds(5)), NamespaceResult::kOk);
  RunFor(Seconds(50));
  EXPECT_GE(PromotionBlockOf("eu.advisory"), Seconds(61));
  RunFor(Seconds(15));
  EXPECT_EQ(PromotionBlockOf("eu.advisory"), Seconds(6));
  ASSERT_EQ(set(true, Seconds(5)), NamespaceResult::kOk);
  RunFor(Seconds(5));
  EXPECT_EQ(PromotionBlockOf("eu.advisory"), Duration{});
}

TEST_F(RegionSteering, NamespaceOfADomainIsDeletedWhenItIsEmptyAndStaysAway) {
  StartRegions();
  EXPECT_EQ(Create(kB, "eu.fenced"), NamespaceResult::kExists);
  ASSERT_GT(TokenOf(kA, "eu.fenced"), 0U);
  EXPECT_EQ(Change(kB, Delete("eu.fenced")), NamespaceResult::kNotEmpty);
  RunFor(kTtl + Seconds(1));
  EXPECT_EQ(Change(kB, Delete("eu.fenced")), NamespaceResult::kOk);
  EXPECT_EQ(Change(kB, Delete("eu.fenced")), NamespaceResult::kNotFound);
  ASSERT_EQ(Steer(kA, SteerCommand(SteerVerb::kMove, "eu", "b")).result, SteerResult::kDone);
  EXPECT_EQ(ErrorOf(kB, Lock("eu.fenced")).code, ErrorCode::kNotFound);
  EXPECT_EQ(Create(kB, "eu.fenced"), NamespaceResult::kOk);
  EXPECT_GT(TokenOf(kB, "eu.fenced"), 0U);
}

TEST_F(RegionSteering, AliasKeepsTheNameAndTheTokensRising) {
  StartRegions();
  core::Token local = 0;
  for (const int region : {kB, kA}) {
    ASSERT_EQ(Create(region, "equities"), NamespaceResult::kOk);
    for (int i = 0; i < 5; ++i) {
      local = std::max(local, TokenOf(region, "equities"));
    }
    EXPECT_EQ(Change(region, Alias("equities", "eu.fenced")), NamespaceResult::kNotEmpty);
    RunFor(kTtl + Seconds(2));
    EXPECT_EQ(Change(region, Alias("equities", "eu.nothing")), NamespaceResult::kNotFound);
    EXPECT_EQ(Change(region, Alias("equities", "eu.fenced")), NamespaceResult::kOk);
    RunFor(Millis(100));
    EXPECT_GT(TokenOf(region, "equities"), local);
  }
  const core::Token shared = TokenOf(kB, "equities", "x");
  EXPECT_EQ(Do<core::Refused>(kA, Lock("equities", "x"))->code, core::RefusalCode::kHeld);
  EXPECT_EQ(Create(kB, "equities"), NamespaceResult::kExists);
  EXPECT_EQ(Change(kB, Delete("equities")), NamespaceResult::kOk);
  RunFor(Millis(100));
  ASSERT_EQ(Create(kB, "equities"), NamespaceResult::kOk);
  EXPECT_GT(TokenOf(kB, "equities", "x"), shared);
}

TEST_F(RegionSteering, NameOfAnAdvisoryAliasGrantsNothingWhileItsHoldersMayRun) {
  StartRegions();
  ASSERT_EQ(Create(kA, "eu.advisory"), NamespaceResult::kOk);
  RunFor(Seconds(1));
  ASSERT_EQ(Change(kB, Alias("default", "eu.advisory")), NamespaceResult::kOk);
  RunFor(Millis(100));
  const core::Token held = TokenOf(kB, "default", "x");
  ASSERT_GT(held, 0U);
  std::optional<engine::Reply> waiter;
  sim().region(kB).Serve(
      0, Lock("default", "x", Seconds(100)),
      [&](engine::Reply&& response) { waiter = std::move(response); }, engine::Source::kClient);
  RunFor(Seconds(1));
  ASSERT_EQ(Change(kB, Delete("default")), NamespaceResult::kOk);
  RunFor(kTtl);
  EXPECT_EQ(Do<core::Refused>(kB, Lock("default", "x"))->code, core::RefusalCode::kGrantsBlocked);
  RunFor(kValidity + Seconds(3));
  EXPECT_GT(TokenOf(kB, "default", "x"), held);
  ASSERT_TRUE(waiter.has_value());
  EXPECT_TRUE(std::holds_alternative<Error>(waiter->answer));
}

TEST_F(RegionSteering, AliasIsNotRemovedWithoutCurrentTokenCeilings) {
  StartRegions();
  ASSERT_EQ(Change(kB, Alias("equities", "eu.fenced")), NamespaceResult::kOk);
  CutFromTier(kB, Seconds(4));
  EXPECT_EQ(ErrorOf(kB, Delete("equities")).code, ErrorCode::kUnavailable);
  RunFor(Seconds(4));
  EXPECT_EQ(Change(kB, Delete("equities")), NamespaceResult::kOk);
}

TEST_F(RegionSteering, NewRegionTakesNothingBeforeEveryOtherHasSeenIt) {
  StartRegions(3);
  CutFromTier(kA, Seconds(40));
  sim().Kill(kB);
  sim().Start(kC);
  EXPECT_EQ(TimeUntilServedBy("eu", kC, Seconds(35)), Seconds(35));
  EXPECT_EQ(Steer(kC, SteerCommand(SteerVerb::kPromote, "eu")).message,
            "not every region has seen yet that c has joined");
}

TEST_F(RegionSteering, RegionIsRemovedWhenItOwnsNothingAndIsNotAskedForPromisesThen) {
  StartThreeRegions();
  EXPECT_EQ(Steer(kA, SteerCommand(SteerVerb::kRemove, {}, "b")).message,
            "region b still owns domain us");
  EXPECT_EQ(Steer(kA, SteerCommand(SteerVerb::kRemove, {}, "c")).result, SteerResult::kDone);
  RunFor(Seconds(3));
  EXPECT_TRUE(HasAlarm(kC, "this region was removed"));
  sim().Kill(kC);
  sim().StopTier(Seconds(30));
  EXPECT_EQ(TimeUntilServedBy("eu", -1, Seconds(35)), Seconds(35));
  sim().Start(kC);
  EXPECT_EQ(Steer(kC, SteerCommand(SteerVerb::kRecover)).result, SteerResult::kDone);
  RunFor(Seconds(3));
  EXPECT_EQ(View(kA).topology.regions.size(), 3U);
}

TEST_F(RegionSteering, TierIsWrittenFourTimesInAValidityWhateverIsLocked) {
  StartRegions();
  const etcd::Revision before = sim().tier().revision();
  for (const BootTime end = Now() + 10 * kValidity; Now() < end; RunFor(Millis(50))) {
    ASSERT_GT(TokenOf(kA, "eu.fenced"), 0U);
  }
  EXPECT_NEAR(static_cast<double>(sim().tier().revision() - before), 2 * 4 * 10, 3);
}

}  // namespace
}  // namespace holdfast::sim
