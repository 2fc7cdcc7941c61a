// One fault of regions at a time, and its right outcome: the table of docs/REGIONS.md.
#include "service/core/domains/domains.h"
#include "tests/cluster/region_fixture.h"

namespace holdfast::sim {
namespace {

using RegionFaults = RegionsTest;

TEST_F(RegionFaults, RegionLostItsFencedDomainIsPromotedAndTokensRise) {
  Begin();
  const core::Token before = TokenOf(kA, "eu.fenced", "x");
  globe().Kill(kA);
  globe().StopTier(Seconds(3));
  const Duration took = UntilHome("eu", kB);
  EXPECT_GT(took, kV * 3 / 4);
  EXPECT_LT(took, Seconds(11));
  RunFor(Millis(100));
  EXPECT_GT(TokenOf(kB, "eu.fenced", "x"), before);
  EXPECT_EQ(globe().ServedEpoch(kB, "eu"), 2U);
  EXPECT_EQ(globe().ServedEpoch(kB, "us"), 1U);
}

TEST_F(RegionFaults, RegionLostItsAdvisoryDomainWaitsAMinuteAndIsBlocked) {
  Begin();
  ASSERT_EQ(Create(kA, "eu.advisory"), NamespaceResult::kOk);
  ASSERT_GT(TokenOf(kA, "eu.advisory", "x"), 0U);
  globe().Kill(kA);
  EXPECT_GT(UntilHome("eu", kB), Seconds(58));
  RunFor(Millis(100));
  EXPECT_GT(TokenOf(kB, "eu.fenced"), 0U);
  const auto refused = Do<core::Refused>(kB, Lock("eu.advisory", "x"));
  ASSERT_TRUE(refused.has_value());
  EXPECT_EQ(refused->code, core::RefusalCode::kGrantsBlocked);
  EXPECT_GT(refused->retry_after, kTtl);  // and the lock-delay
  RunFor(kTtl + Seconds(1));
  EXPECT_GT(TokenOf(kB, "eu.advisory", "x"), 0U);
}

TEST_F(RegionFaults, RegionCutOffAndAliveIsQuietAtTheEndOfItsValidityThoughNobodyIsPromoted) {
  Begin();
  ASSERT_EQ(Steer(kB, SteerOf(SteerVerb::kFreeze, "eu")).result, SteerResult::kDone);
  globe().CutOff(kA, Seconds(100));
  const Duration took = UntilHome("eu", -1);
  EXPECT_GT(took, kV / 2);
  EXPECT_LT(took, kV);
  const Error error = ErrorOf(kA, Lock("eu.fenced"));
  EXPECT_EQ(error.code, ErrorCode::kUnavailable);
  EXPECT_NE(error.message.find("domain eu is in region a, and its validity is over"),
            std::string::npos);
  EXPECT_EQ(ErrorOf(kA, core::Query(core::Describe{"eu.fenced", "x"})).code,
            ErrorCode::kUnavailable);
  EXPECT_GT(TokenOf(kA, "default"), 0U);
  EXPECT_EQ(UntilHome("eu", kB, Seconds(90)), Seconds(90));
  EXPECT_LT(UntilHome("eu", kA), Seconds(20));
  EXPECT_EQ(globe().ServedEpoch(kA, "eu"), 1U);
}

TEST_F(RegionFaults, RegionThatComesBackEndsItsLocksAndDoesNotGetItsDomainBack) {
  Begin();
  const core::Command first = Lock("eu.fenced", "x");
  const auto held = Do<core::Granted>(kA, first);
  ASSERT_TRUE(held.has_value());
  globe().CutOff(kA, Seconds(15));
  RunFor(Seconds(20));
  EXPECT_EQ(globe().region(kA).member(0).machine().domains().HasNamespace("eu.fenced"), false);
  EXPECT_TRUE(Do<core::NotRenewed>(kA, {"p", "eu.fenced", core::Renew{"x", held->lease_id}}));
  // Its request id is forgotten too.
  EXPECT_GT(Do<core::Granted>(kA, first).value_or(core::Granted{}).token, held->token);
  EXPECT_EQ(UntilHome("eu", kA, Seconds(150)), Seconds(150));
}

TEST_F(RegionFaults, WhoWaitsOrWatchesIsToldWhenTheRegionStopsServing) {
  Begin();
  ASSERT_GT(TokenOf(kA, "eu.fenced", "x"), 0U);
  std::vector<engine::WatchId> watches;
  for (const int node : {0, 1}) {
    watches.push_back(globe().WatchesOf(kA, node).Subscribe({"eu.fenced", "", false}, 0, [] {}).id);
  }
  globe().CutOff(kA, kForEver);
  RunFor(Seconds(3));
  EXPECT_EQ(ErrorOf(kA, Lock("eu.fenced", "x", Seconds(100))).code, ErrorCode::kUnknownOutcome);
  RunFor(Millis(200));
  for (const int node : {0, 1}) {
    engine::WatchHub& hub = globe().WatchesOf(kA, node);
    EXPECT_NE(engine::EndOf(hub.Take(watches[static_cast<std::size_t>(node)], 100)), nullptr);
    EXPECT_EQ(hub.Subscribe({"eu.fenced", "", false}, 0, [] {}).id, 0U);
  }
}

TEST_F(RegionFaults, WhatCommitsTooLateIsAnsweredAsUnknown) {
  Begin();
  globe().CutOff(kA, kForEver);
  const Duration left = View(kA).adopted.at(0).valid_for;
  RunFor(left - Millis(300));
  globe().region(kA).StopEtcd(Millis(600));
  EXPECT_EQ(ErrorOf(kA, Lock("eu.fenced")).code, ErrorCode::kUnknownOutcome);
}

TEST_F(RegionFaults, RegionWhoseLogDoesNotCommitLosesItsDomain) {
  Begin();
  std::vector<engine::WatchId> watches;
  for (const int node : {0, 1}) {
    watches.push_back(globe().WatchesOf(kA, node).Subscribe({"eu.fenced", "", false}, 0, [] {}).id);
  }
  globe().region(kA).StopEtcd(kForEver);
  EXPECT_LT(UntilHome("eu", kB), 2 * kV);
  EXPECT_EQ(globe().HomeOf("eu"), kB);
  EXPECT_NE(engine::EndOf(globe().WatchesOf(kA, 0).Take(watches[0], 100)), nullptr);
  EXPECT_NE(engine::EndOf(globe().WatchesOf(kA, 1).Take(watches[1], 100)), nullptr);
}

TEST_F(RegionFaults, GrantThatALeaderHearsOfAfterALongPauseDoesNotLeaveIt) {
  Begin();
  Cluster& home = globe().region(kA);
  const int leader = home.Leader();
  home.StopEtcd(Millis(50));
  std::vector<engine::Reply> replies;
  home.Serve(
      leader, Lock("eu.fenced"),
      [&](engine::Reply&& reply) { replies.push_back(std::move(reply)); }, engine::Source::kClient);
  RunFor(Millis(20));
  home.Pause(leader, 3 * kV);
  home.Pause(1 - leader, 4 * kV);
  RunFor(5 * kV);
  ASSERT_EQ(replies.size(), 1U);
  EXPECT_TRUE(std::holds_alternative<Error>(replies[0].answer));
}

TEST_F(RegionFaults, ClusterWhoseNameWasReclaimedDoesNotTakeItBack) {
  for (int tenth = 0; tenth < 15; ++tenth) {
    globe_ = nullptr;
    Begin(3);
    ASSERT_EQ(Steer(kA, SteerOf(SteerVerb::kFreeze, "eu")).result, SteerResult::kDone);
    globe().checks = false;  // they know a region by its name
    globe().names[kC] = "a";
    globe().Start(kC);
    RunFor(Seconds(5));
    globe().Cut(kA, Globe::kTier, Seconds(20) + tenth * Millis(100));  // its watch goes on
    RunFor(kV + Seconds(2));
    ASSERT_EQ(Steer(kC, SteerOf(SteerVerb::kRecover)).result, SteerResult::kDone);
    RunFor(Seconds(30));
    EXPECT_EQ(globe().ServedEpoch(kA, "eu"), 0U);
    EXPECT_EQ(globe().ServedEpoch(kC, "eu"), 2U);
  }
}

TEST_F(RegionFaults, SlowRegionIsNotDeposed) {
  Begin();
  globe().Slow(kA, Millis(700), Seconds(120));
  EXPECT_EQ(UntilHome("eu", kB, Seconds(120)), Seconds(120));
  EXPECT_EQ(globe().ServedEpoch(kA, "eu"), 1U);
}

TEST_F(RegionFaults, NewLeaderOfARegionKeepsItsLocks) {
  Begin();
  const auto held = Do<core::Granted>(kA, Lock("eu.fenced", "x"));
  ASSERT_TRUE(held.has_value());
  globe().region(kA).Kill(globe().region(kA).Leader());
  EXPECT_LT(UntilHome("eu", kA), Seconds(2));
  RunFor(kV * 2);
  EXPECT_TRUE(Do<core::Renewed>(kA, {"p", "eu.fenced", core::Renew{"x", held->lease_id}}));
}

TEST_F(RegionFaults, TierLostRegionsGoOnByPromisesAndNobodyIsDeposedWhenItIsBack) {
  BeginWithThree();
  globe().StopTier(Seconds(60));
  EXPECT_EQ(UntilHome("eu", -1, Seconds(50)), Seconds(50));
  EXPECT_TRUE(View(kA).adopted.at(0).by_promises);
  EXPECT_TRUE(HasAlarm(kA, "the global tier does not answer"));
  EXPECT_GT(TokenOf(kC, "eu.fenced"), 0U);
  EXPECT_EQ(ErrorOf(kA, NamespaceOf(core::NamespaceVerb::kCreate, "eu.more", true, kTtl)).field,
            "global.etcd");
  globe().region(kA).Kill(globe().region(kA).Leader());
  EXPECT_LT(UntilHome("eu", kA), kV);  // also under a new leader
  RunFor(Seconds(40));
  EXPECT_EQ(globe().ServedEpoch(kA, "eu"), 1U);
  EXPECT_EQ(globe().ServedEpoch(kB, "us"), 1U);
  EXPECT_FALSE(View(kA).adopted.at(0).by_promises);
}

TEST_F(RegionFaults, TierLostAndOnePromiseMissingRegionsStopAtTheEndOfTheirValidity) {
  BeginWithThree();
  globe().Kill(kC);
  globe().StopTier(kForEver);
  const Duration took = UntilHome("eu", -1);
  EXPECT_GT(took, kV / 2);
  EXPECT_LT(took, kV);
  EXPECT_EQ(UntilHome("eu", kA, Seconds(30)), Seconds(30));
  EXPECT_TRUE(HasAlarm(kA, "region c does not answer"));
  EXPECT_GT(TokenOf(kA, "default"), 0U);
  globe().Start(kC);
  EXPECT_LT(UntilHome("eu", kA), kV);
}

TEST_F(RegionFaults, RegionThatHasPromisedWaitsThatOutBeforeItServesWhatItTakes) {
  Begin();
  CutFromTier(kA, kForEver);
  UntilHome("eu", -1);
  EXPECT_NE(ErrorOf(kB, Lock("eu.fenced")).message.find("waits out a promise"), std::string::npos);
  EXPECT_LT(UntilHome("eu", kB), Seconds(1));
}

TEST_F(RegionFaults, TokensStopAtTheCeilingInDomainsOnly) {
  globe_ = std::make_unique<Globe>(1, 2, 2);
  globe().options.token_step = 10;
  Begin();
  globe().StopTier(Seconds(20));
  core::Token last = 0;
  for (int i = 0; i < 12; ++i) {
    last = std::max(last, TokenOf(kA, "eu.fenced"));
  }
  EXPECT_EQ(last, View(kA).world.regions.at(0).ceiling);
  EXPECT_GT(TokenOf(kA, "default"), last);
  RunFor(Seconds(25));
  EXPECT_GT(TokenOf(kA, "eu.fenced"), last);
}

TEST_F(RegionFaults, NoDomainIsPromotedTwiceInAMinute) {
  BeginWithThree();
  globe().Kill(kA);
  RunFor(Seconds(10));
  const int second = globe().HomeOf("eu");
  ASSERT_GT(second, kA);
  globe().Kill(second);
  EXPECT_GT(UntilHome("eu", kB + kC - second), Seconds(55));
}

TEST_F(RegionFaults, VoterThatIsLostIsAnAlarmAndNothingElse) {
  Begin();
  globe().voters.emplace_back().endpoint = "witness:2379";
  RunFor(Seconds(1));
  EXPECT_TRUE(HasAlarm(kA, "voter witness:2379 of the global tier does not answer"));
  EXPECT_GT(TokenOf(kA, "eu.fenced"), 0U);
}

TEST_F(RegionFaults, ClockThatRunsTooFastIsAnAlarmAndPromotesNobody) {
  Begin();
  EXPECT_TRUE(View(kB).steward.alarms.empty());
  for (const int node : {0, 1}) {
    globe().region(kB).SetClock(node, {.rate_ppm = 200'000});
  }
  RunFor(Seconds(10));
  EXPECT_TRUE(HasAlarm(kA, "differ by more than 2 %"));
  EXPECT_TRUE(HasAlarm(kB, "differ by more than 2 %"));
  globe().CutOff(kA, kForEver);
  EXPECT_EQ(UntilHome("eu", kB, Seconds(100)), Seconds(100));
  EXPECT_EQ(Steer(kB, SteerOf(SteerVerb::kPromote, "eu")).result, SteerResult::kDone);
}

TEST_F(RegionFaults, TierRestoredInPlaceIsNoticedAndRecoveredWithAllLocks) {
  Begin();
  const journal::etcd::FakeEtcd backup = globe().tier();
  ASSERT_EQ(Steer(kA, SteerOf(SteerVerb::kMove, "eu", "b")).result, SteerResult::kDone);
  const auto held = Do<core::Granted>(kB, Lock("eu.fenced", "x"));
  ASSERT_TRUE(held.has_value());
  globe().ReplaceTier(backup);
  RunFor(Seconds(3));
  EXPECT_TRUE(HasAlarm(kA, "holdfast region recover"));
  EXPECT_TRUE(HasAlarm(kB, "holdfast region recover"));
  EXPECT_EQ(Steer(kA, SteerOf(SteerVerb::kRecover)).result, SteerResult::kDone);
  RunFor(Seconds(3));
  EXPECT_EQ(globe().ServedEpoch(kB, "eu"), 2U);
  EXPECT_TRUE(Do<core::Renewed>(kA, {"p", "eu.fenced", core::Renew{"x", held->lease_id}}));
  EXPECT_TRUE(View(kB).steward.alarms.empty());
}

TEST_F(RegionFaults, RegionThatCannotSeeThatTheTierWasRestoredHearsItFromAnother) {
  Begin();
  CutFromTier(kA, Seconds(30));
  RunFor(Seconds(1));
  const journal::etcd::FakeEtcd backup = globe().tier();  // with all that a has seen
  UntilHome("eu", kB);
  CutFromTier(kB, kForEver);
  globe().ReplaceTier(backup);
  RunFor(Seconds(30));
  EXPECT_TRUE(HasAlarm(kA, "holdfast region recover"));
  EXPECT_EQ(globe().ServedEpoch(kA, "eu"), 0U);
}

TEST_F(RegionFaults, RegionAndWitnessLostAnOperatorRebuildsTheTier) {
  Begin();
  const core::Token before = std::max(TokenOf(kA, "eu.fenced"), TokenOf(kB, "us.fenced"));
  globe().Kill(kA);
  globe().StopTier(Seconds(20));
  EXPECT_LT(UntilHome("us", -1), kV);
  globe().ReplaceTier(journal::etcd::FakeEtcd(7));
  RunFor(Seconds(20));
  core::Command recover = SteerOf(SteerVerb::kRecover);
  EXPECT_NE(Steer(kB, recover).message.find("--without a"), std::string::npos);
  std::get<core::SteerRegions>(recover.body).without = {"a"};
  ASSERT_EQ(Steer(kB, recover).result, SteerResult::kDone);
  EXPECT_LT(UntilHome("eu", kB), 2 * kV);
  RunFor(Seconds(1));
  EXPECT_GT(TokenOf(kB, "eu.fenced"), before + (core::Token{1} << 40U));
  EXPECT_GT(TokenOf(kB, "us.fenced"), before + (core::Token{1} << 40U));
  globe().Start(kA);
  RunFor(Seconds(10));
  EXPECT_GT(TokenOf(kA, "eu.fenced"), before);
  EXPECT_EQ(globe().HomeOf("eu"), kB);
}

TEST_F(RegionFaults, RegionWithANewLogBeginsAboveItsOldCeiling) {
  Begin();
  ASSERT_EQ(Steer(kA, SteerOf(SteerVerb::kFreeze, "eu")).result, SteerResult::kDone);
  const core::Token ceiling = View(kA).world.regions.at(0).ceiling;
  globe().Kill(kA);
  globe().LoseLog(kA);
  globe().Start(kA);
  RunFor(Seconds(20));
  EXPECT_TRUE(HasAlarm(kA, "another log has the name of region a"));
  EXPECT_EQ(ErrorOf(kA, Lock("eu.fenced")).code, ErrorCode::kUnavailable);
  ASSERT_EQ(Steer(kA, SteerOf(SteerVerb::kRecover)).result, SteerResult::kDone);
  EXPECT_GT(UntilHome("eu", kA), kV - Seconds(1));
  RunFor(Seconds(1));
  EXPECT_GT(TokenOf(kA, "eu.fenced"), ceiling);
}

TEST_F(RegionFaults, NameThatIsTakenTwiceServesNothingAndDisturbsNobody) {
  Begin(3);
  globe().names[kC] = "a";
  globe().Start(kC);
  RunFor(Seconds(10));
  EXPECT_NE(ErrorOf(kC, Lock("eu.fenced")).message.find("another log has the name of region a"),
            std::string::npos);
  EXPECT_EQ(Steer(kC, SteerOf(SteerVerb::kRecover)).result, SteerResult::kRefused);
  EXPECT_GT(TokenOf(kC, "default"), 0U);
  EXPECT_EQ(globe().ServedEpoch(kA, "eu"), 1U);
}

TEST_F(RegionFaults, NodeWithAnotherNameOfItsRegionServesNothing) {
  Begin();
  globe().Kill(kA);
  globe().names[kA] = "c";
  globe().Start(kA);
  RunFor(Seconds(4));
  EXPECT_TRUE(HasAlarm(kA, "its log is that of region a"));
  EXPECT_EQ(globe().HomeOf("eu"), -1);
  EXPECT_EQ(View(kB).world.regions.size(), 2U);
}

TEST_F(RegionFaults, AnotherValidityIsAnAlarmAndThatOfTheTierHolds) {
  Begin(3);
  globe().options.validity = Seconds(2);
  globe().Start(kC);
  RunFor(Seconds(10));
  EXPECT_TRUE(HasAlarm(kC, "global.validity is 2s at this node; the tier's 6s holds"));
  globe().Kill(kB);
  globe().CutOff(kA, kForEver);
  EXPECT_GT(UntilHome("eu", kC), kV * 3 / 4);
}

}  // namespace
}  // namespace holdfast::sim
