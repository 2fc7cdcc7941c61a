// What operators and clients do with regions while nothing is broken.
#include "tests/cluster/region_fixture.h"

namespace holdfast::sim {
namespace {

using core::NamespaceVerb;

class RegionSteering : public RegionsTest {
 protected:
  Duration PromiseOf(const std::string& name) {
    core::RegionsView view = View(kB);
    return core::FindNamed(core::FindNamed(view.world.domains, "eu")->namespaces, name)->promise;
  }
  static core::Command Alias(const std::string& name, const std::string& target) {
    return {"operator", {}, core::SetAlias{{}, name, target, 0}};
  }
  static core::Command Delete(const std::string& name) {
    return {"operator", {}, core::ChangeNamespace{NamespaceVerb::kDelete, name, {}}};
  }
};

TEST_F(RegionSteering, AnyNodeAnswersForAnyDomainAndSaysWhereItIs) {
  Begin();
  for (const int node : {0, 1}) {  // the first request of a node waits for the link's handshake
    globe().region(kB).Serve(node, Lock("eu.fenced"), [](const engine::Reply& /*reply*/) {});
  }
  RunFor(Seconds(1));
  for (int i = 0; i < 8; ++i) {
    const BootTime asked = Now();
    const engine::Reply reply = globe().Await(kB, Lock("eu.fenced"));
    ASSERT_NE(reply.home, nullptr);
    EXPECT_EQ(reply.home->domain + "@" + reply.home->region, "eu@a");
    EXPECT_LT(Now() - asked, Millis(200));  // one round trip
  }
  EXPECT_EQ(ErrorOf(kB, Lock("asia.fenced")).message, "region b knows no domain asia");
  EXPECT_EQ(ErrorOf(kB, Lock("eu.nothing")).code, ErrorCode::kNotFound);
  const auto refused = globe().WatchesOf(kB, 0).Subscribe({"eu.fenced", "", false}, 0, [] {});
  EXPECT_EQ(refused.refusal.field + "=" + refused.refusal.limit, "endpoints=node0,node1");
}

TEST_F(RegionSteering, MoveOfAFencedDomainTakesFourRoundTripsAtMost) {
  Begin();
  const core::Token before = TokenOf(kA, "eu.fenced", "x");
  ASSERT_TRUE(Do<core::Steered>(kA, SteerOf(SteerVerb::kMove, "eu", "b")).has_value());
  UntilHome("eu", -1);
  EXPECT_LT(UntilHome("eu", kB), Millis(600));
  RunFor(Millis(500));
  EXPECT_GT(TokenOf(kA, "eu.fenced", "x"), before);
}

// A transaction takes 300 ms here, as when a witness leads the tier.
TEST_F(RegionSteering, MoveTakesTwoTransactionsAtWhateverMomentItIsAskedFor) {
  Begin();
  globe().latency = Millis(150);
  for (int turn = 0; turn < 30; ++turn) {
    const int heir = turn % 2 == 0 ? kB : kA;
    RunFor(Seconds(6) + turn * Millis(50));
    globe().Ask(kA + kB - heir, SteerOf(SteerVerb::kMove, "eu", Globe::NameOf(heir)),
                [](const engine::Reply& /*reply*/) {});
    EXPECT_LT(UntilHome("eu", -1), Seconds(2)) << turn;
    EXPECT_LT(UntilHome("eu", heir), Millis(680)) << turn;
  }
}

TEST_F(RegionSteering, MoveDrainsAdvisoryNamespacesAndBlocksNothing) {
  Begin();
  ASSERT_EQ(Create(kB, "eu.advisory"), NamespaceResult::kOk);
  const auto held = Do<core::Granted>(kA, Lock("eu.advisory", "x"));
  ASSERT_TRUE(held.has_value());
  EXPECT_EQ(Do<core::Steered>(kB, SteerOf(SteerVerb::kMove, "eu", "b"))->result,
            SteerResult::kPending);
  const auto told =
      Do<core::NotRenewed>(kA, {"p", "eu.advisory", core::Renew{"x", held->lease_id}});
  ASSERT_TRUE(told.has_value());
  EXPECT_EQ(told->reason, "the domain moves to region b");
  EXPECT_EQ(TokenOf(kA, "eu.advisory"), 0U);
  EXPECT_GT(TokenOf(kA, "eu.fenced"), 0U);
  EXPECT_EQ(UntilHome("eu", kB, Seconds(10)), Seconds(10));
  ASSERT_TRUE(Do<core::Released>(kA, {"p", "eu.advisory", core::Release{"x", held->lease_id}}));
  EXPECT_LT(UntilHome("eu", kB), Seconds(1));
  RunFor(Millis(100));
  EXPECT_GT(TokenOf(kB, "eu.advisory", "x"), held->token);
}

TEST_F(RegionSteering, MoveWaitsForAHolderThatIsGoneAndCanBeCalledOff) {
  Begin();
  ASSERT_EQ(Create(kA, "eu.advisory"), NamespaceResult::kOk);
  ASSERT_GT(TokenOf(kA, "eu.advisory", "x"), 0U);
  const BootTime granted = Now();
  ASSERT_TRUE(Do<core::Steered>(kA, SteerOf(SteerVerb::kMove, "eu", "b")).has_value());
  EXPECT_EQ(Steer(kA, SteerOf(SteerVerb::kMove, "eu", "a")).result, SteerResult::kDone);
  EXPECT_GT(TokenOf(kA, "eu.advisory"), 0U);
  EXPECT_EQ(Steer(kA, SteerOf(SteerVerb::kMove, "eu", "b")).result, SteerResult::kDone);
  EXPECT_GT(Now() - granted, kTtl + Seconds(1));
}

TEST_F(RegionSteering, MoveToNowhereIsRefusedAndWhatIsReleasedInVainIsTakenByAnybody) {
  Begin();
  EXPECT_EQ(Steer(kA, SteerOf(SteerVerb::kMove, "eu", "z")).message, "there is no region z");
  EXPECT_EQ(Steer(kA, SteerOf(SteerVerb::kMove, "asia", "b")).message, "there is no domain asia");
  ASSERT_EQ(Steer(kA, SteerOf(SteerVerb::kFreeze, "eu")).result, SteerResult::kDone);
  globe().Kill(kB);
  ASSERT_TRUE(Do<core::Steered>(kA, SteerOf(SteerVerb::kMove, "eu", "b")).has_value());
  UntilHome("eu", -1);
  EXPECT_LT(UntilHome("eu", kA), kV + Seconds(1));
  EXPECT_EQ(globe().ServedEpoch(kA, "eu"), 2U);
  EXPECT_EQ(Steer(kA, SteerOf(SteerVerb::kMove, "eu", "b")).message,
            "region b does not renew in the global tier");
}

TEST_F(RegionSteering, RequestOfAnEarlierEpochIsNeverDone) {
  Begin();
  ASSERT_EQ(Steer(kA, SteerOf(SteerVerb::kMove, "eu", "b")).result, SteerResult::kDone);
  core::Command late = Lock("eu.fenced", "x");
  late.domain_epoch = 1;
  std::optional<engine::Reply> reply;
  globe().region(kB).Serve(
      0, late, [&](engine::Reply&& given) { reply = std::move(given); }, engine::Source::kAbroad);
  RunFor(Seconds(1));
  ASSERT_TRUE(reply.has_value());
  EXPECT_TRUE(std::holds_alternative<Error>(reply->answer));
  EXPECT_GT(TokenOf(kB, "eu.fenced", "x"), 0U);
}

TEST_F(RegionSteering, PromotionIsRefusedWhileTheOwnerLivesUnlessItIsForced) {
  Begin();
  const core::Token before = TokenOf(kA, "eu.fenced");
  core::Command promote = SteerOf(SteerVerb::kPromote, "eu", "b");
  EXPECT_EQ(Steer(kA, promote).message, "region a lives, and renews domain eu: move it instead");
  globe().checks = false;
  globe().CutOff(kA, kForEver);
  std::get<core::SteerRegions>(promote.body).force = true;
  const BootTime asked = Now();
  EXPECT_EQ(Steer(kB, promote).result, SteerResult::kDone);
  EXPECT_LT(Now() - asked, Seconds(1));
  EXPECT_GT(TokenOf(kB, "eu.fenced"), std::max(before, TokenOf(kA, "eu.fenced")));
}

TEST_F(RegionSteering, FrozenDomainIsPromotedByHandOnly) {
  Begin();
  ASSERT_EQ(Steer(kB, SteerOf(SteerVerb::kFreeze, "eu")).result, SteerResult::kDone);
  globe().CutOff(kA, kForEver);
  RunFor(kV * 2 / 3);
  EXPECT_EQ(Steer(kB, SteerOf(SteerVerb::kPromote, "eu")).result, SteerResult::kDone);
  EXPECT_EQ(globe().HomeOf("eu"), kB);
}

TEST_F(RegionSteering, LongerPromiseIsInTheTierFirstAndAShorterOneLast) {
  Begin();
  ASSERT_EQ(Create(kA, "eu.advisory"), NamespaceResult::kOk);
  const auto set = [&](bool fenced, Duration ttl) {
    return Change(kA, NamespaceOf(NamespaceVerb::kSet, "eu.advisory", fenced, ttl));
  };
  ASSERT_EQ(set(false, Seconds(60)), NamespaceResult::kOk);
  ASSERT_GT(TokenOf(kA, "eu.advisory"), 0U);
  ASSERT_EQ(set(false, Seconds(5)), NamespaceResult::kOk);
  RunFor(Seconds(50));
  EXPECT_GE(PromiseOf("eu.advisory"), Seconds(61));
  RunFor(Seconds(15));
  EXPECT_EQ(PromiseOf("eu.advisory"), Seconds(6));
  ASSERT_EQ(set(true, Seconds(5)), NamespaceResult::kOk);
  RunFor(Seconds(5));
  EXPECT_EQ(PromiseOf("eu.advisory"), Duration{});
}

TEST_F(RegionSteering, NamespaceOfADomainIsDeletedWhenItIsEmptyAndStaysAway) {
  Begin();
  EXPECT_EQ(Create(kB, "eu.fenced"), NamespaceResult::kExists);
  ASSERT_GT(TokenOf(kA, "eu.fenced"), 0U);
  EXPECT_EQ(Change(kB, Delete("eu.fenced")), NamespaceResult::kNotEmpty);
  RunFor(kTtl + Seconds(1));
  EXPECT_EQ(Change(kB, Delete("eu.fenced")), NamespaceResult::kOk);
  EXPECT_EQ(Change(kB, Delete("eu.fenced")), NamespaceResult::kNotFound);
  ASSERT_EQ(Steer(kA, SteerOf(SteerVerb::kMove, "eu", "b")).result, SteerResult::kDone);
  EXPECT_EQ(ErrorOf(kB, Lock("eu.fenced")).code, ErrorCode::kNotFound);
  EXPECT_EQ(Create(kB, "eu.fenced"), NamespaceResult::kOk);
  EXPECT_GT(TokenOf(kB, "eu.fenced"), 0U);
}

TEST_F(RegionSteering, AliasKeepsTheNameAndTheTokensRising) {
  Begin();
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
  Begin();
  ASSERT_EQ(Create(kA, "eu.advisory"), NamespaceResult::kOk);
  RunFor(Seconds(1));
  ASSERT_EQ(Change(kB, Alias("default", "eu.advisory")), NamespaceResult::kOk);
  RunFor(Millis(100));
  const core::Token held = TokenOf(kB, "default", "x");
  ASSERT_GT(held, 0U);
  std::optional<engine::Reply> waiter;
  globe().region(kB).Serve(
      0, Lock("default", "x", Seconds(100)),
      [&](engine::Reply&& given) { waiter = std::move(given); }, engine::Source::kClient);
  RunFor(Seconds(1));
  ASSERT_EQ(Change(kB, Delete("default")), NamespaceResult::kOk);
  RunFor(kTtl);
  EXPECT_EQ(Do<core::Refused>(kB, Lock("default", "x"))->code, core::RefusalCode::kGrantsBlocked);
  RunFor(kV + Seconds(3));
  EXPECT_GT(TokenOf(kB, "default", "x"), held);
  ASSERT_TRUE(waiter.has_value());
  EXPECT_TRUE(std::holds_alternative<Error>(waiter->answer));
}

TEST_F(RegionSteering, AliasIsNotRemovedWithoutNewsOfTheCeilings) {
  Begin();
  ASSERT_EQ(Change(kB, Alias("equities", "eu.fenced")), NamespaceResult::kOk);
  CutFromTier(kB, Seconds(4));
  EXPECT_EQ(ErrorOf(kB, Delete("equities")).code, ErrorCode::kUnavailable);
  RunFor(Seconds(4));
  EXPECT_EQ(Change(kB, Delete("equities")), NamespaceResult::kOk);
}

TEST_F(RegionSteering, NewRegionTakesNothingBeforeEveryOtherHasSeenIt) {
  Begin(3);
  CutFromTier(kA, Seconds(40));
  globe().Kill(kB);
  globe().Start(kC);
  EXPECT_EQ(UntilHome("eu", kC, Seconds(35)), Seconds(35));
  EXPECT_EQ(Steer(kC, SteerOf(SteerVerb::kPromote, "eu")).message,
            "not every region has seen that c has joined");
}

TEST_F(RegionSteering, RegionIsRemovedWhenItOwnsNothingAndIsNotAskedForPromisesThen) {
  BeginWithThree();
  EXPECT_EQ(Steer(kA, SteerOf(SteerVerb::kRemove, {}, "b")).message, "region b owns domain us");
  EXPECT_EQ(Steer(kA, SteerOf(SteerVerb::kRemove, {}, "c")).result, SteerResult::kDone);
  RunFor(Seconds(3));
  EXPECT_TRUE(HasAlarm(kC, "this region was removed"));
  globe().Kill(kC);
  globe().StopTier(Seconds(30));
  EXPECT_EQ(UntilHome("eu", -1, Seconds(35)), Seconds(35));
  globe().Start(kC);
  EXPECT_EQ(Steer(kC, SteerOf(SteerVerb::kRecover)).result, SteerResult::kDone);
  RunFor(Seconds(3));
  EXPECT_EQ(View(kA).world.regions.size(), 3U);
}

TEST_F(RegionSteering, TierIsWrittenFourTimesInAValidityWhateverIsLocked) {
  Begin();
  const etcd::Revision before = globe().tier().revision();
  for (const BootTime end = Now() + 10 * kV; Now() < end; RunFor(Millis(50))) {
    ASSERT_GT(TokenOf(kA, "eu.fenced"), 0U);
  }
  EXPECT_NEAR(static_cast<double>(globe().tier().revision() - before), 2 * 4 * 10, 3);
}

}  // namespace
}  // namespace holdfast::sim
