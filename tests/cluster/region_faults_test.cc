// Injects one fault at a time into simulated regions, and checks the outcome that the table "What
// works when something is lost" in docs/operating/regions.md promises.
#include "service/core/domains/domains.h"
#include "tests/cluster/region_fixture.h"

namespace holdfast::sim {
namespace {

using RegionFaults = RegionsTest;

TEST_F(RegionFaults, RegionLostItsFencedDomainIsPromotedAndTokensRise) {
  StartRegions();
  const core::Token before = TokenOf(kA, "eu.fenced", "x");
  sim().Kill(kA);
  sim().StopTier(Seconds(3));
  const Duration took = TimeUntilServedBy("eu", kB);
  EXPECT_GT(took, kValidity * 3 / 4);
  EXPECT_LT(took, Seconds(11));
  RunFor(Millis(100));
  EXPECT_GT(TokenOf(kB, "eu.fenced", "x"), before);
  EXPECT_EQ(sim().ServedEpoch(kB, "eu"), 2U);
  EXPECT_EQ(sim().ServedEpoch(kB, "us"), 1U);
}

TEST_F(RegionFaults, RegionLostItsAdvisoryDomainWaitsAMinuteAndIsBlocked) {
  StartRegions();
  ASSERT_EQ(Create(kA, "eu.advisory"), NamespaceResult::kOk);
  ASSERT_GT(TokenOf(kA, "eu.advisory", "x"), 0U);
  sim().Kill(kA);
  EXPECT_GT(TimeUntilServedBy("eu", kB), Seconds(58));
  RunFor(Millis(100));
  EXPECT_GT(TokenOf(kB, "eu.fenced"), 0U);
  const auto refused = Do<core::Refused>(kB, Lock("eu.advisory", "x"));
  ASSERT_TRUE(refused.has_value());
  EXPECT_EQ(refused->code, core::RefusalCode::kGrantsBlocked);
  EXPECT_GT(refused->retry_after, kTtl);  // It includes the lock-delay.
  RunFor(kTtl + Seconds(1));
  EXPECT_GT(TokenOf(kB, "eu.advisory", "x"), 0U);
}

TEST_F(RegionFaults, RegionCutOffStopsServingAtTheEndOfItsValidityEvenWithoutAPromotion) {
  StartRegions();
  ASSERT_EQ(Steer(kB, SteerCommand(SteerVerb::kFreeze, "eu")).result, SteerResult::kDone);
  sim().CutOff(kA, Seconds(100));
  const Duration took = TimeUntilServedBy("eu", -1);
  EXPECT_GT(took, kValidity / 2);
  EXPECT_LT(took, kValidity);
  const Error error = ErrorOf(kA, Lock("eu.fenced"));
  EXPECT_EQ(error.code, ErrorCode::kUnavailable);
  EXPECT_NE(error.message.find("domain eu is in region a, and the region's ownership has expired"),
            std::string::npos);
  EXPECT_EQ(ErrorOf(kA, core::Query(core::Describe{"eu.fenced", "x"})).code,
            ErrorCode::kUnavailable);
  EXPECT_GT(TokenOf(kA, "default"), 0U);
  EXPECT_EQ(TimeUntilServedBy("eu", kB, Seconds(90)), Seconds(90));
  EXPECT_LT(TimeUntilServedBy("eu", kA), Seconds(20));
  EXPECT_EQ(sim().ServedEpoch(kA, "eu"), 1U);
}

TEST_F(RegionFaults, RegionThatComesBackEndsItsLocksAndDoesNotGetItsDomainBack) {
  StartRegions();
  const core::Command first = Lock("eu.fenced", "x");
  const auto held = Do<core::Granted>(kA, first);
  ASSERT_TRUE(held.has_value());
  sim().CutOff(kA, Seconds(15));
  RunFor(Seconds(20));
  EXPECT_EQ(sim().region(kA).member(0).machine().domains().HasNamespace("eu.fenced"), false);
  EXPECT_TRUE(Do<core::NotRenewed>(kA, {"p", "eu.fenced", core::Renew{"x", held->lease_id}}));
  // Its request id is forgotten too.
  EXPECT_GT(Do<core::Granted>(kA, first).value_or(core::Granted{}).token, held->token);
  EXPECT_EQ(TimeUntilServedBy("eu", kA, Seconds(150)), Seconds(150));
}

TEST_F(RegionFaults, WaitersAndWatchersAreToldWhenTheRegionStopsServing) {
  StartRegions();
  ASSERT_GT(TokenOf(kA, "eu.fenced", "x"), 0U);
  std::vector<engine::WatchId> watches;
  for (const int node : {0, 1}) {
    watches.push_back(sim().WatchesOf(kA, node).Subscribe({"eu.fenced", "", false}, 0, [] {}).id);
  }
  sim().CutOff(kA, kForEver);
  RunFor(Seconds(3));
  EXPECT_EQ(ErrorOf(kA, Lock("eu.fenced", "x", Seconds(100))).code, ErrorCode::kUnknownOutcome);
  RunFor(Millis(200));
  for (const int node : {0, 1}) {
    engine::WatchHub& hub = sim().WatchesOf(kA, node);
    EXPECT_NE(engine::EndOf(hub.Take(watches[static_cast<std::size_t>(node)], 100)), nullptr);
    EXPECT_EQ(hub.Subscribe({"eu.fenced", "", false}, 0, [] {}).id, 0U);
  }
}

TEST_F(RegionFaults, CommandThatCommitsAfterTheValidityGetsUnknownOutcome) {
  StartRegions();
  sim().CutOff(kA, kForEver);
  const Duration left = View(kA).active_domains.at(0).valid_for;
  RunFor(left - Millis(300));
  sim().region(kA).StopEtcd(Millis(600));
  EXPECT_EQ(ErrorOf(kA, Lock("eu.fenced")).code, ErrorCode::kUnknownOutcome);
}

TEST_F(RegionFaults, RegionWhoseLogDoesNotCommitLosesItsDomain) {
  StartRegions();
  std::vector<engine::WatchId> watches;
  for (const int node : {0, 1}) {
    watches.push_back(sim().WatchesOf(kA, node).Subscribe({"eu.fenced", "", false}, 0, [] {}).id);
  }
  sim().region(kA).StopEtcd(kForEver);
  EXPECT_LT(TimeUntilServedBy("eu", kB), 2 * kValidity);
  EXPECT_EQ(sim().ServingRegion("eu"), kB);
  EXPECT_NE(engine::EndOf(sim().WatchesOf(kA, 0).Take(watches[0], 100)), nullptr);
  EXPECT_NE(engine::EndOf(sim().WatchesOf(kA, 1).Take(watches[1], 100)), nullptr);
}

TEST_F(RegionFaults, GrantThatCommitsDuringALongPauseIsWithheld) {
  StartRegions();
  Cluster& home = sim().region(kA);
  const int leader = home.Leader();
  home.StopEtcd(Millis(50));
  std::vector<engine::Reply> replies;
  home.Serve(
      leader, Lock("eu.fenced"),
      [&](engine::Reply&& reply) { replies.push_back(std::move(reply)); }, engine::Source::kClient);
  RunFor(Millis(20));
  home.Pause(leader, 3 * kValidity);
  home.Pause(1 - leader, 4 * kValidity);
  RunFor(5 * kValidity);
  ASSERT_EQ(replies.size(), 1U);
  EXPECT_TRUE(std::holds_alternative<Error>(replies[0].answer));
}

TEST_F(RegionFaults, ClusterWhoseNameWasReclaimedDoesNotTakeItBack) {
  for (int tenth = 0; tenth < 15; ++tenth) {
    sim_ = nullptr;
    StartRegions(3);
    ASSERT_EQ(Steer(kA, SteerCommand(SteerVerb::kFreeze, "eu")).result, SteerResult::kDone);
    sim().checks = false;  // The checks identify a region by its name.
    sim().names[kC] = "a";
    sim().Start(kC);
    RunFor(Seconds(5));
    // Only its requests are cut; its watch keeps working.
    sim().Cut(kA, MultiRegionSim::kTier, Seconds(20) + tenth * Millis(100));
    RunFor(kValidity + Seconds(2));
    ASSERT_EQ(Steer(kC, SteerCommand(SteerVerb::kRecover)).result, SteerResult::kDone);
    RunFor(Seconds(30));
    EXPECT_EQ(sim().ServedEpoch(kA, "eu"), 0U);
    EXPECT_EQ(sim().ServedEpoch(kC, "eu"), 2U);
  }
}

TEST_F(RegionFaults, SlowRegionIsNotDeposed) {
  StartRegions();
  sim().Slow(kA, Millis(700), Seconds(120));
  EXPECT_EQ(TimeUntilServedBy("eu", kB, Seconds(120)), Seconds(120));
  EXPECT_EQ(sim().ServedEpoch(kA, "eu"), 1U);
}

TEST_F(RegionFaults, NewLeaderOfARegionKeepsItsLocks) {
  StartRegions();
  const auto held = Do<core::Granted>(kA, Lock("eu.fenced", "x"));
  ASSERT_TRUE(held.has_value());
  sim().region(kA).Kill(sim().region(kA).Leader());
  EXPECT_LT(TimeUntilServedBy("eu", kA), Seconds(2));
  RunFor(kValidity * 2);
  EXPECT_TRUE(Do<core::Renewed>(kA, {"p", "eu.fenced", core::Renew{"x", held->lease_id}}));
}

TEST_F(RegionFaults, TierLostRegionsGoOnByPromisesAndNobodyIsDeposedWhenItIsBack) {
  StartThreeRegions();
  sim().StopTier(Seconds(60));
  EXPECT_EQ(TimeUntilServedBy("eu", -1, Seconds(50)), Seconds(50));
  EXPECT_TRUE(View(kA).active_domains.at(0).by_promises);
  EXPECT_TRUE(HasAlarm(kA, "the global tier does not respond"));
  EXPECT_GT(TokenOf(kC, "eu.fenced"), 0U);
  EXPECT_EQ(
      ErrorOf(kA, NamespaceCommand(core::NamespaceVerb::kCreate, "eu.more", true, kTtl)).field,
      "global.etcd");
  sim().region(kA).Kill(sim().region(kA).Leader());
  EXPECT_LT(TimeUntilServedBy("eu", kA), kValidity);  // This works under a new leader too.
  RunFor(Seconds(40));
  EXPECT_EQ(sim().ServedEpoch(kA, "eu"), 1U);
  EXPECT_EQ(sim().ServedEpoch(kB, "us"), 1U);
  EXPECT_FALSE(View(kA).active_domains.at(0).by_promises);
}

TEST_F(RegionFaults, TierLostAndOnePromiseMissingRegionsStopAtTheEndOfTheirValidity) {
  StartThreeRegions();
  sim().Kill(kC);
  sim().StopTier(kForEver);
  const Duration took = TimeUntilServedBy("eu", -1);
  EXPECT_GT(took, kValidity / 2);
  EXPECT_LT(took, kValidity);
  EXPECT_EQ(TimeUntilServedBy("eu", kA, Seconds(30)), Seconds(30));
  EXPECT_TRUE(HasAlarm(kA, "region c does not respond"));
  EXPECT_GT(TokenOf(kA, "default"), 0U);
  sim().Start(kC);
  EXPECT_LT(TimeUntilServedBy("eu", kA), kValidity);
}

TEST_F(RegionFaults, RegionWaitsForItsPromiseToEndBeforeItServesATakenDomain) {
  StartRegions();
  CutFromTier(kA, kForEver);
  TimeUntilServedBy("eu", -1);
  EXPECT_NE(ErrorOf(kB, Lock("eu.fenced")).message.find("until a failsafe promise"),
            std::string::npos);
  EXPECT_LT(TimeUntilServedBy("eu", kB), Seconds(1));
}

TEST_F(RegionFaults, TokensStopAtTheCeilingInDomainsOnly) {
  sim_ = std::make_unique<MultiRegionSim>(1, 2, 2);
  sim().options.token_step = 10;
  StartRegions();
  sim().StopTier(Seconds(20));
  core::Token last = 0;
  for (int i = 0; i < 12; ++i) {
    last = std::max(last, TokenOf(kA, "eu.fenced"));
  }
  EXPECT_EQ(last, View(kA).topology.regions.at(0).ceiling);
  EXPECT_GT(TokenOf(kA, "default"), last);
  RunFor(Seconds(25));
  EXPECT_GT(TokenOf(kA, "eu.fenced"), last);
}

TEST_F(RegionFaults, NoDomainIsPromotedTwiceInAMinute) {
  StartThreeRegions();
  sim().Kill(kA);
  RunFor(Seconds(10));
  const int second = sim().ServingRegion("eu");
  ASSERT_GT(second, kA);
  sim().Kill(second);
  EXPECT_GT(TimeUntilServedBy("eu", kB + kC - second), Seconds(55));
}

TEST_F(RegionFaults, VoterThatIsLostIsAnAlarmAndNothingElse) {
  StartRegions();
  sim().voters.emplace_back().endpoint = "witness:2379";
  RunFor(Seconds(1));
  EXPECT_TRUE(HasAlarm(kA, "voter witness:2379 of the global tier does not respond"));
  EXPECT_GT(TokenOf(kA, "eu.fenced"), 0U);
}

TEST_F(RegionFaults, ClockThatRunsTooFastIsAnAlarmAndPromotesNobody) {
  StartRegions();
  EXPECT_TRUE(View(kB).controller.alarms.empty());
  for (const int node : {0, 1}) {
    sim().region(kB).SetClock(node, {.rate_ppm = 200'000});
  }
  RunFor(Seconds(10));
  EXPECT_TRUE(HasAlarm(kA, "differ by more than 2 %"));
  EXPECT_TRUE(HasAlarm(kB, "differ by more than 2 %"));
  sim().CutOff(kA, kForEver);
  EXPECT_EQ(TimeUntilServedBy("eu", kB, Seconds(100)), Seconds(100));
  EXPECT_EQ(Steer(kB, SteerCommand(SteerVerb::kPromote, "eu")).result, SteerResult::kDone);
}

TEST_F(RegionFaults, TierRestoredInPlaceIsNoticedAndRecoveredWithAllLocks) {
  StartRegions();
  const journal::etcd::FakeEtcd backup = sim().tier();
  ASSERT_EQ(Steer(kA, SteerCommand(SteerVerb::kMove, "eu", "b")).result, SteerResult::kDone);
  const auto held = Do<core::Granted>(kB, Lock("eu.fenced", "x"));
  ASSERT_TRUE(held.has_value());
  sim().ReplaceTier(backup);
  RunFor(Seconds(3));
  EXPECT_TRUE(HasAlarm(kA, "holdfast region recover"));
  EXPECT_TRUE(HasAlarm(kB, "holdfast region recover"));
  EXPECT_EQ(Steer(kA, SteerCommand(SteerVerb::kRecover)).result, SteerResult::kDone);
  RunFor(Seconds(3));
  EXPECT_EQ(sim().ServedEpoch(kB, "eu"), 2U);
  EXPECT_TRUE(Do<core::Renewed>(kA, {"p", "eu.fenced", core::Renew{"x", held->lease_id}}));
  EXPECT_TRUE(View(kB).controller.alarms.empty());
}

TEST_F(RegionFaults, RegionThatCannotSeeThatTheTierWasRestoredHearsItFromAnother) {
  StartRegions();
  CutFromTier(kA, Seconds(30));
  RunFor(Seconds(1));
  const journal::etcd::FakeEtcd backup = sim().tier();  // It has all that a has seen.
  TimeUntilServedBy("eu", kB);
  CutFromTier(kB, kForEver);
  sim().ReplaceTier(backup);
  RunFor(Seconds(30));
  EXPECT_TRUE(HasAlarm(kA, "holdfast region recover"));
  EXPECT_EQ(sim().ServedEpoch(kA, "eu"), 0U);
}

TEST_F(RegionFaults, RegionAndWitnessLostAnOperatorRebuildsTheTier) {
  StartRegions();
  const core::Token before = std::max(TokenOf(kA, "eu.fenced"), TokenOf(kB, "us.fenced"));
  sim().Kill(kA);
  sim().StopTier(Seconds(20));
  EXPECT_LT(TimeUntilServedBy("us", -1), kValidity);
  sim().ReplaceTier(journal::etcd::FakeEtcd(7));
  RunFor(Seconds(20));
  core::Command recover = SteerCommand(SteerVerb::kRecover);
  EXPECT_NE(Steer(kB, recover).message.find("--without a"), std::string::npos);
  std::get<core::SteerRegions>(recover.body).without = {"a"};
  ASSERT_EQ(Steer(kB, recover).result, SteerResult::kDone);
  EXPECT_LT(TimeUntilServedBy("eu", kB), 2 * kValidity);
  RunFor(Seconds(1));
  EXPECT_GT(TokenOf(kB, "eu.fenced"), before + (core::Token{1} << 40U));
  EXPECT_GT(TokenOf(kB, "us.fenced"), before + (core::Token{1} << 40U));
  sim().Start(kA);
  RunFor(Seconds(10));
  EXPECT_GT(TokenOf(kA, "eu.fenced"), before);
  EXPECT_EQ(sim().ServingRegion("eu"), kB);
}

TEST_F(RegionFaults, RegionWithANewLogBeginsAboveItsOldCeiling) {
  StartRegions();
  ASSERT_EQ(Steer(kA, SteerCommand(SteerVerb::kFreeze, "eu")).result, SteerResult::kDone);
  const core::Token ceiling = View(kA).topology.regions.at(0).ceiling;
  sim().Kill(kA);
  sim().LoseLog(kA);
  sim().Start(kA);
  RunFor(Seconds(20));
  EXPECT_TRUE(HasAlarm(kA, "another cluster is registered as region a"));
  EXPECT_EQ(ErrorOf(kA, Lock("eu.fenced")).code, ErrorCode::kUnavailable);
  ASSERT_EQ(Steer(kA, SteerCommand(SteerVerb::kRecover)).result, SteerResult::kDone);
  EXPECT_GT(TimeUntilServedBy("eu", kA), kValidity - Seconds(1));
  RunFor(Seconds(1));
  EXPECT_GT(TokenOf(kA, "eu.fenced"), ceiling);
}

class RegionWithANewLog : public RegionsTest {
 protected:
  // Returns how far the first token of a name without a dot is above the last one of the lost log.
  // An administrator lifts the block as soon as there is one.
  std::int64_t LocalTokenStepAcrossTheLoss() {
    StartRegions();
    sim().Kill(kA);
    TimeUntilServedBy("eu", kB);  // The promotion makes the tokens jump.
    RunFor(Seconds(1));
    const core::Token before = TokenOf(kB, "default");
    EXPECT_GT(before, core::Token{1} << 29U);
    sim().Kill(kB);
    sim().LoseLog(kB);
    sim().Start(kB);
    std::optional<core::Granted> first;
    for (const BootTime end = Now() + Seconds(20); !first.has_value() && Now() < end;) {
      sim().Call(kB, core::Command{"admin", "", core::LiftBlock{{}, "all clients have stopped"}});
      first = Do<core::Granted>(kB, Lock("default"));
      RunFor(Millis(1));
    }
    EXPECT_TRUE(first.has_value());
    return static_cast<std::int64_t>(first.value_or(core::Granted{}).token - before);
  }

  // Returns whether a new log grants a lock that the lost one has just granted for ten minutes.
  bool GrantsAHeldLockAgain() {
    StartRegions();
    core::Command lock = Lock("default", "ledger");
    std::get<core::Acquire>(lock.body).ttl = Seconds(600);
    EXPECT_TRUE(Do<core::Granted>(kB, lock).has_value());
    sim().Kill(kB);
    sim().LoseLog(kB);
    sim().Start(kB);
    RunFor(2 * kValidity);
    EXPECT_EQ(Steer(kB, SteerCommand(SteerVerb::kRecover)).result, SteerResult::kDone);
    return Do<core::Granted>(kB, Lock("default", "ledger")).has_value();
  }
};

TEST_F(RegionWithANewLog, GrantsLocalNamesOnlyAboveTheCeilings) {
  EXPECT_GT(LocalTokenStepAcrossTheLoss(), 0);
}

TEST_F(RegionWithANewLog, BlocksLocalNamesWhileTheLostLeasesCanRun) {
  EXPECT_FALSE(GrantsAHeldLockAgain());
  EXPECT_TRUE(Do<core::Granted>(kA, Lock("default")).has_value()) << "a new name is not blocked";
}

TEST_F(RegionWithANewLog, GivesALockTwoHoldersIfItSkipsTheBlock) {
  const PlantBug bug(Bug::kNewLogSkipsBlock);
  EXPECT_TRUE(GrantsAHeldLockAgain());
}

TEST_F(RegionWithANewLog, RepeatsLocalTokensIfItIgnoresTheCeilings) {
  const PlantBug bug(Bug::kNewLogIgnoresCeilings);
  EXPECT_LT(LocalTokenStepAcrossTheLoss(), 0);
}

TEST_F(RegionFaults, NameThatIsTakenTwiceServesNothingAndDisturbsNobody) {
  StartRegions(3);
  sim().names[kC] = "a";
  sim().Start(kC);
  RunFor(Seconds(10));
  EXPECT_NE(
      ErrorOf(kC, Lock("eu.fenced")).message.find("another cluster is registered as region a"),
      std::string::npos);
  EXPECT_EQ(Steer(kC, SteerCommand(SteerVerb::kRecover)).result, SteerResult::kRefused);
  // It cannot tell whether it replaces the other cluster, so an administrator must say so.
  EXPECT_EQ(TokenOf(kC, "default"), 0U);
  EXPECT_TRUE(Do<core::BlockLifted>(kC, {"admin", "", core::LiftBlock{{}, "a wrong name"}}));
  EXPECT_GT(TokenOf(kC, "default"), 0U);
  EXPECT_EQ(sim().ServedEpoch(kA, "eu"), 1U);
}

TEST_F(RegionFaults, NodeWithAnotherNameOfItsRegionServesNothing) {
  StartRegions();
  sim().Kill(kA);
  sim().names[kA] = "c";
  sim().Start(kA);
  RunFor(Seconds(4));
  EXPECT_TRUE(HasAlarm(kA, "its log belongs to region a"));
  EXPECT_EQ(sim().ServingRegion("eu"), -1);
  EXPECT_EQ(View(kB).topology.regions.size(), 2U);
}

TEST_F(RegionFaults, DifferentValidityRaisesAnAlarmAndTheTiersValueApplies) {
  StartRegions(3);
  sim().options.validity = Seconds(2);
  sim().Start(kC);
  RunFor(Seconds(10));
  EXPECT_TRUE(
      HasAlarm(kC, "global.validity is 2s on this node, but the global tier's value of 6s"));
  sim().Kill(kB);
  sim().CutOff(kA, kForEver);
  EXPECT_GT(TimeUntilServedBy("eu", kC), kValidity * 3 / 4);
}

}  // namespace
}  // namespace holdfast::sim
