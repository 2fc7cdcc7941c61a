// Tests that aliases keep their meaning when a region's log, the global tier, or both lose state
// (rule G13 in docs/internals/protocols/regions.md). Region a has the aliases, and their targets
// are in the domain us of region b.
#include <map>

#include "common/base/planted.h"
#include "service/replication/cluster_recovery.h"
#include "service/replication/etcd_layout.h"
#include "tests/cluster/region_fixture.h"

namespace holdfast::sim {
namespace {

class RegionAliases : public RegionsTest {
 protected:
  using AliasMap = std::map<std::string, std::string>;
  static constexpr Duration kRecoveryBlock = kTtl + Seconds(15);

  // Short policies keep the block after a recovery short.
  void StartWithTargets() {
    StartRegions();
    ASSERT_EQ(Change(kA, NamespaceCommand(core::NamespaceVerb::kSet, "default", false, kTtl)),
              NamespaceResult::kOk);
    ASSERT_EQ(Create(kB, "us.advisory"), NamespaceResult::kOk);
    ASSERT_EQ(Create(kA, "local"), NamespaceResult::kOk);
    RunFor(Seconds(2));
  }
  static core::Command SetAliasCommand(const std::string& name, const std::string& target) {
    if (target.empty()) {
      return {"operator", {}, core::ChangeNamespace{core::NamespaceVerb::kDelete, name, {}}};
    }
    return {"operator", {}, core::SetAlias{{}, name, target, 0}};
  }
  // An empty target removes the alias.
  void SetAlias(const std::string& name, const std::string& target) {
    ASSERT_EQ(Change(kA, SetAliasCommand(name, target)), NamespaceResult::kOk) << name;
  }
  AliasMap Aliases() {
    AliasMap aliases;
    for (const core::AliasView& alias : View(kA).aliases) {
      aliases[alias.name] = alias.target;
    }
    return aliases;
  }

  void BackUp() { backup_ = sim().region(kA).store(); }
  // Restores region a from the backup, as `holdfast restore` does. Afterwards its nodes run again,
  // and `region recover` has not been run.
  void Restore() {
    sim().Kill(kA);
    Cluster& cluster = sim().region(kA);
    RunFor(Seconds(1));
    for (int node = 0; node < cluster.size(); ++node) {
      cluster.LoseDisk(node);
    }
    cluster.PutEtcdBack(backup_, false);
    engine::ClusterRecoveryOptions options;
    options.prefix = cluster.options.prefix;
    options.token_floor = core::Token{1} << 34U;
    storage::SimulatedFileSystem no_disk;
    const auto report = engine::RecoverCluster(
        no_disk, cluster.clock(0),
        [&](const etcd::Txn& txn) { return etcd::Answer(cluster.store().Run(txn)); },
        [&](Duration duration) { RunFor(duration); }, options);
    ASSERT_TRUE(report.ok()) << report.error().message;
    cluster.BeginAnotherLog(false);
    sim().Start(kA);
  }
  core::Steered Recover(bool confirm_aliases = false) {
    core::Command command = SteerCommand(SteerVerb::kRecover);
    std::get<core::SteerRegions>(command.body).force = confirm_aliases;
    core::Steered steered = Steer(kA, command);
    EXPECT_EQ(steered.result, SteerResult::kDone) << steered.message;
    return steered;
  }

  // Returns where the locks under a name at region a are granted during `duration`: "local", a
  // domain, or several of these joined by "+". It is empty if none is granted.
  std::string GrantedIn(const std::string& name, Duration duration = Seconds(2)) {
    std::string places;
    for (const BootTime end = Now() + duration; Now() < end; RunFor(Millis(500))) {
      engine::Reply reply = sim().Call(kA, Lock(name));
      const std::string place = reply.home == nullptr ? "local" : reply.home->domain;
      if (region::OutcomeIn<core::Granted>(reply) != nullptr && !places.ends_with(place)) {
        places += (places.empty() ? "" : "+") + place;
      }
    }
    return places;
  }

  // Leaves the tier as a leader of region a does that runs an older release without a record of
  // aliases.
  void WriteAsReleasedBuild() {
    const std::string key = sim().options.prefix + "/region/a";
    const auto record = etcd::DecodeRecord<region::RegionRecord>(sim().tier().pairs().at(key));
    ASSERT_TRUE(record.ok());
    ByteWriter bytes;
    ArchiveWriter writer(bytes);
    writer(record->region, record->leader_epoch, record->renewal_number, record->logged_revision,
           record->removed);
    sim().tier().Run({{},
                      {etcd::Put{key, etcd::Seal(bytes.Take())},
                       etcd::Delete{sim().options.prefix + "/aliases/a", {}}},
                      {}});
  }

  etcd::FakeEtcd backup_;
};

TEST_F(RegionAliases, AliasCreatedAfterTheBackupComesBack) {
  StartWithTargets();
  BackUp();
  SetAlias("default", "us.advisory");
  Restore();
  EXPECT_EQ(GrantedIn("default", kRecoveryBlock + Seconds(5)), "");
  EXPECT_EQ(GrantedIn("local"), "local");
  EXPECT_TRUE(HasAlarm(kA, "the name default was an alias"));
  Recover();
  ASSERT_GT(TokenOf(kB, "us.advisory", "x"), 0U);
  EXPECT_EQ(GrantedIn("default"), "us");
  EXPECT_EQ(TokenOf(kA, "default", "x"), 0U);
  EXPECT_TRUE(View(kA).controller.alarms.empty());
}

TEST_F(RegionAliases, PlantedBugGrantsTheNameOfALostAliasLocally) {
  const PlantBug bug(Bug::kRecoveryForgetsAliases);
  StartWithTargets();
  BackUp();
  SetAlias("default", "us.advisory");
  Restore();
  Recover();
  EXPECT_EQ(GrantedIn("default", kRecoveryBlock), "local");
}

TEST_F(RegionAliases, PlantedBugForwardsAnAliasThatWasRemoved) {
  const PlantBug bug(Bug::kRecoveryForgetsAliases);
  StartWithTargets();
  SetAlias("old", "us.fenced");
  BackUp();
  SetAlias("old", "");
  Restore();
  Recover();
  EXPECT_EQ(GrantedIn("old"), "us");
}

TEST_F(RegionAliases, RemovedAliasStaysAwayAndARetargetedOneHasItsNewTarget) {
  StartWithTargets();
  SetAlias("removed", "us.fenced");
  SetAlias("retargeted", "us.fenced");
  SetAlias("kept", "us.fenced");
  BackUp();
  SetAlias("removed", "");
  SetAlias("retargeted", "");
  SetAlias("retargeted", "eu.fenced");
  ASSERT_EQ(Steer(kA, SteerCommand(SteerVerb::kMove, "eu", "b")).result, SteerResult::kDone);
  Restore();
  sim().region(kA).StopEtcd(Seconds(3));
  EXPECT_EQ(GrantedIn("removed", Seconds(8)), "");
  Recover();
  EXPECT_EQ(Aliases(), (AliasMap{{"kept", "us.fenced"}, {"retargeted", "eu.fenced"}}));
  EXPECT_EQ(GrantedIn("removed"), "");
  EXPECT_EQ(GrantedIn("retargeted"), "eu");
  EXPECT_EQ(GrantedIn("kept"), "us");
}

TEST_F(RegionAliases, NameOfARecentlyRemovedAliasWaitsForTheHoldersInTheDomain) {
  StartWithTargets();
  ASSERT_EQ(Change(kB, NamespaceCommand(core::NamespaceVerb::kSet, "us.advisory", false, 3 * kTtl)),
            NamespaceResult::kOk);
  BackUp();
  SetAlias("default", "us.advisory");
  ASSERT_EQ(GrantedIn("default"), "us");
  SetAlias("default", "");
  Restore();
  Recover();
  EXPECT_EQ(GrantedIn("default", 3 * kTtl), "");
  EXPECT_EQ(GrantedIn("default", Seconds(20)), "local");
}

TEST_F(RegionAliases, EmptyLogGrantsNothingBeforeItHasReadTheTier) {
  StartWithTargets();
  SetAlias("default", "us.fenced");
  sim().Kill(kA);
  sim().LoseLog(kA);
  CutFromTier(kA, Seconds(10));
  sim().Start(kA);
  EXPECT_EQ(GrantedIn("default", Seconds(15)), "");
  Recover();
  EXPECT_EQ(GrantedIn("default"), "us");
}

TEST_F(RegionAliases, NewLeaderGoesOnWithAnAliasThatWaitsForRestoredLocks) {
  StartWithTargets();
  const auto held = Do<core::Granted>(kA, Lock("default", "x"));
  ASSERT_TRUE(held.has_value());
  BackUp();
  ASSERT_TRUE(Do<core::Released>(kA, {"p", "default", core::Release{"x", held->lease_id}}));
  SetAlias("default", "us.fenced");
  Restore();
  EXPECT_NE(Recover().message.find("the name default was an alias"), std::string::npos);
  const core::Command renew{"p", "default", core::Renew{"x", held->lease_id}};
  EXPECT_EQ(ErrorOf(kA, renew).code, ErrorCode::kUnavailable);
  CutFromTier(kA, kRecoveryBlock + Seconds(5));
  sim().region(kA).Kill(sim().region(kA).Leader());
  EXPECT_EQ(GrantedIn("default", kRecoveryBlock + Seconds(10)), "us");
}

TEST_F(RegionAliases, SettledRegionServesLocalNamesUnderANewLeaderWithoutTheTier) {
  StartWithTargets();
  SetAlias("old", "us.fenced");
  sim().StopTier(kForEver);
  sim().region(kA).Kill(sim().region(kA).Leader());
  EXPECT_EQ(GrantedIn("local", Seconds(5)), "local");
}

// The state is lost at each step of a creation or a removal.
TEST_F(RegionAliases, ChangeThatIsCutShortNeverGivesANameTwoMeanings) {
  for (int step = 0; step < 12; ++step) {
    const bool removes = step >= 7;
    sim_ = nullptr;
    StartWithTargets();
    if (removes) {
      SetAlias("local", "us.fenced");
    }
    BackUp();
    sim().Send(kA, SetAliasCommand("local", removes ? "" : "us.fenced"),
               [](const engine::Reply& /*reply*/) {});
    RunFor((step % 7) * Millis(110));
    Cluster& cluster = sim().region(kA);
    const bool was_alias =
        cluster.member(cluster.Leader()).machine().domains().aliases().contains("local");
    Restore();
    Recover();
    if (was_alias) {
      EXPECT_EQ(GrantedIn("local", kRecoveryBlock).find("local"), std::string::npos) << step;
    } else {
      EXPECT_EQ(GrantedIn("local", kTtl).find("us"), std::string::npos) << step;
    }
    ASSERT_EQ(sim().site().violation(), "") << step;
  }
}

TEST_F(RegionAliases, AliasesOfAReleasedBuildAreRecordedAfterTheUpgrade) {
  StartWithTargets();
  BackUp();
  SetAlias("default", "us.fenced");
  sim().Kill(kA);
  RunFor(Millis(500));
  WriteAsReleasedBuild();
  sim().Start(kA);
  RunFor(Seconds(4));
  Restore();
  Recover();
  EXPECT_EQ(Aliases(), (AliasMap{{"default", "us.fenced"}}));
}

TEST_F(RegionAliases, AfterAReleasedLeaderAnOperatorConfirmsTheAliases) {
  StartWithTargets();
  SetAlias("stale", "us.fenced");
  BackUp();
  sim().Kill(kA);
  RunFor(Millis(500));
  WriteAsReleasedBuild();
  Restore();
  EXPECT_NE(Recover().message.find("--confirm-aliases"), std::string::npos);
  EXPECT_EQ(GrantedIn("default", kRecoveryBlock), "");
  EXPECT_EQ(GrantedIn("stale"), "");
  EXPECT_EQ(GrantedIn("us.fenced"), "us");
  SetAlias("stale", "");
  SetAlias("default", "us.fenced");
  Recover(/*confirm_aliases=*/true);
  EXPECT_EQ(GrantedIn("default"), "us");
  EXPECT_EQ(GrantedIn("local"), "local");
  EXPECT_TRUE(View(kA).controller.alarms.empty());
}

TEST_F(RegionAliases, RebuiltTierGetsTheAliasesAgain) {
  StartWithTargets();
  BackUp();
  SetAlias("default", "us.fenced");
  sim().ReplaceTier(etcd::FakeEtcd(7));
  RunFor(Seconds(3));
  ASSERT_EQ(Steer(kB, SteerCommand(SteerVerb::kRecover)).result, SteerResult::kDone);
  RunFor(Seconds(3));
  Restore();
  Recover();
  EXPECT_EQ(Aliases(), (AliasMap{{"default", "us.fenced"}}));
}

TEST_F(RegionAliases, TierAndLogLostTogetherNeedAConfirmation) {
  StartWithTargets();
  BackUp();
  SetAlias("default", "us.fenced");
  sim().Kill(kA);
  sim().ReplaceTier(etcd::FakeEtcd(7));
  Restore();
  core::Command rebuild = SteerCommand(SteerVerb::kRecover);
  std::get<core::SteerRegions>(rebuild.body).without = {"a"};
  ASSERT_EQ(Steer(kB, rebuild).result, SteerResult::kDone);
  RunFor(Seconds(2));
  Recover();
  EXPECT_EQ(GrantedIn("default", kRecoveryBlock), "");
  EXPECT_TRUE(HasAlarm(kA, "--confirm-aliases"));
}

TEST_F(RegionAliases, ConfirmationDropsOnlyAnAliasWhoseTargetIsGone) {
  StartWithTargets();
  BackUp();
  SetAlias("dangling", "us.advisory");
  SetAlias("intact", "us.fenced");
  ASSERT_EQ(Change(kB, SetAliasCommand("us.advisory", "")), NamespaceResult::kOk);
  Restore();
  EXPECT_NE(Recover().message.find("its target no longer exists"), std::string::npos);
  Recover(/*confirm_aliases=*/true);
  EXPECT_EQ(Aliases(), (AliasMap{{"intact", "us.fenced"}}));
  EXPECT_TRUE(View(kA).controller.alarms.empty());
}

TEST_F(RegionAliases, APromotionBlockIsListedAndCanBeLiftedByAnAlias) {
  StartWithTargets();
  SetAlias("books", "us.advisory");
  sim().Kill(kB);
  TimeUntilServedBy("us", kA);
  RunFor(Millis(100));
  const auto blocks = [&] {
    engine::Reply reply = sim().Call(kA, core::Query(core::ListBlocks{}));
    return std::get<core::BlocksView>(std::get<core::View>(reply.answer)).namespaces;
  };
  ASSERT_EQ(blocks().size(), 1U);
  EXPECT_EQ(blocks()[0].name, "us.advisory");
  EXPECT_GT(blocks()[0].times.locks, kTtl);
  EXPECT_EQ(ErrorOf(kA, core::Command{"operator", {}, core::LiftBlock{"", "why"}}).code,
            ErrorCode::kNotFound);
  EXPECT_EQ(TokenOf(kA, "books"), 0U);

  const auto lifted = Do<core::BlockLifted>(kA, {"operator", {}, core::LiftBlock{"books", "why"}});
  EXPECT_GT(lifted.value_or(core::BlockLifted{}).left.locks, Seconds(20));
  EXPECT_TRUE(blocks().empty());
  EXPECT_GT(TokenOf(kA, "books"), 0U);
}

}  // namespace
}  // namespace holdfast::sim
