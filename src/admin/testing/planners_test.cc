// Single scenarios in the simulator's world, without faults, for what a seeded run does not judge.
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "admin/plan/certificate_planners.h"
#include "admin/plan/identity_copy.h"
#include "admin/plan/identity_planners.h"
#include "admin/plan/machines_planner.h"
#include "admin/plan/region_planners.h"
#include "admin/plan/status.h"
#include "admin/testing/model_command.h"

namespace holdfast::admin {
namespace {

using cluster::ModelCluster;
using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;

Machines Hosts(const char* text) {
  return *cluster::ParseMachines(text, "hosts");
}

std::string MessageOf(const Status& status) {
  return status.ok() ? "done" : status.error().message;
}

class Planners : public testing::Test {
 protected:
  explicit Planners(const cluster::LayoutRequest& request = {.nodes = Hosts("a,b,c")})
      : ann_(world_, *PlanLayout(request, {}, {})), bob_(ann_) {
    for (const auto& [machine, roles] : ann_.machine_folders()) {
      Install(ann_, machine);
    }
    EXPECT_EQ(Run(ann_, FoundPlanner("found")), "done");
  }
  ~Planners() override { EXPECT_EQ(world_.findings().violation, ""); }

  void Install(const ModelWorkstation& from, const std::string& machine) {
    for (const auto& [cluster, role] : from.machine_folders().at(machine)) {
      world_.Install(cluster, role);
    }
  }

  template <typename P>
  ModelCommand Begin(ModelWorkstation& workstation, P planner, bool is_dry_run = false) {
    const std::string user = &workstation == &ann_ ? "ann" : "bob";
    const Claim claim{.id = world_.CreateId(), .user = user, .host = user, .command = "a command"};
    return {world_,
            workstation,
            std::make_shared<P>(std::move(planner)),
            std::nullopt,
            {claim, Seconds(40), is_dry_run}};
  }

  // Runs the command to its end, while `other` goes on too.
  std::string Finish(ModelWorkstation& workstation, ModelCommand& command,
                     ModelCommand* other = nullptr) {
    while (!command.change().outcome().has_value()) {
      if (other != nullptr) {
        other->Advance({});
      }
      for (const Step& step : command.Advance({})) {
        const auto* request = std::get_if<AskToInstall>(&step.action);
        for (const Machine& machine :
             request != nullptr && installs_ ? request->machines : Machines()) {
          Install(workstation, machine.name);
        }
      }
      world_.Tick();
    }
    return MessageOf(command.change().outcome().value_or(Status()));
  }

  template <typename P>
  std::string Run(ModelWorkstation& workstation, P planner) {
    ModelCommand command = Begin(workstation, std::move(planner));
    return Finish(workstation, command);
  }

  template <typename P>
  std::vector<std::string> Preview(ModelWorkstation& workstation, P planner) {
    ModelCommand command = Begin(workstation, std::move(planner), /*is_dry_run=*/true);
    EXPECT_EQ(Finish(workstation, command), "done");
    std::vector<std::string> steps;
    for (const Step& step : command.change().preview()) {
      steps.push_back(step.Identify());
    }
    return steps;
  }

  static MachinesPlanner Add(const char* hosts) { return MachinesPlanner({.add = Hosts(hosts)}); }
  static ReplaceCaPlanner ReplaceCa(const char* hosts, bool clients_ready = false,
                                    std::optional<std::uint64_t> stop_after = {}) {
    return {{Hosts(hosts), clients_ready, stop_after}, "ann@ann"};
  }

  ModelWorld world_{1};
  ModelWorkstation ann_;
  ModelWorkstation bob_;  // It is a copy from before the founding.
  bool installs_ = true;  // The operator installs the folders that a command asks for.
};

TEST_F(Planners, ADryRunListsTheStepsAndChangesNothing) {
  EXPECT_THAT(
      Preview(ann_, MachinesPlanner({.replace = "b", .with = Hosts("d")[0]})),
      ElementsAre("write the folder of d", "record which machines leave",
                  "change the list of machines to a,d,c", "ask you to install the folder of d",
                  "wait until the voters are a,d,c, and are healthy"));
  EXPECT_THAT(Preview(ann_, ReplaceCa("a,b,c")),
              Contains("make c refuse the old CA, and restart it"));
  EXPECT_EQ(world_.ListMachines(""), Hosts("a,b,c"));
  EXPECT_EQ(ann_.folder().authorities, bob_.folder().authorities);
}

TEST_F(Planners, ASecondAdministratorIsToldWhoIsAtWorkAndContinuesOnceTheyAreGone) {
  ModelCommand first = Begin(ann_, Add("d"));
  while (world_.ListMachines("").size() == 3) {
    first.Advance({});
    world_.Tick();
  }
  ModelCommand second = Begin(bob_, Add("e"));
  EXPECT_THAT(Finish(bob_, second, &first), HasSubstr("ann@ann began `a command`"));

  const BootTime gone_at = world_.now();
  EXPECT_EQ(Run(bob_, Add("d")), "done");
  EXPECT_GE(world_.now() - gone_at, Claims::kLapseTime);
  EXPECT_THAT(Finish(ann_, first), HasSubstr("another one has taken its place"));
}

TEST_F(Planners, AFolderFollowsTheMachinesOrRefuses) {
  EXPECT_EQ(Run(ann_, MachinesPlanner({.replace = "a", .with = Hosts("d")[0]})), "done");
  EXPECT_EQ(Run(ann_, MachinesPlanner({.replace = "b", .with = Hosts("e")[0]})), "done");
  ModelWorkstation oldest = bob_;
  EXPECT_EQ(Run(bob_, StatusPlanner()), "done");
  EXPECT_EQ(bob_.folder().clusters.at(""), Hosts("d,e,c"));

  for (const char* machine : {"a", "b", "c"}) {
    world_.Apply(machine, &ModelCluster::Stop);
  }
  EXPECT_THAT(Run(oldest, Add("f")), HasSubstr("no quorum"));
}

TEST_F(Planners, ARemovalThatWouldCostTheQuorumIsRefused) {
  world_.Apply("a", &ModelCluster::Stop);
  EXPECT_THAT(Run(ann_, MachinesPlanner({.remove = {"b"}})), HasSubstr("would lose its quorum"));
  EXPECT_THAT(Run(ann_, MachinesPlanner({.remove = {"x"}})), HasSubstr("no machine named x"));
  EXPECT_THAT(Run(ann_, MachinesPlanner({.replace = "x", .with = Hosts("a")[0]})),
              HasSubstr("no machine named x"));
}

TEST_F(Planners, AMoveToAMistypedHostIsCorrectedOrUndone) {
  installs_ = false;
  const auto move = [](const char* from, const char* to, bool no_wait = false) {
    return MachinesPlanner({.replace = from, .with = Hosts(to)[0], .no_wait = no_wait});
  };
  EXPECT_EQ(Run(ann_, move("c", "typo", true)), "done");
  EXPECT_THAT(Run(bob_, move("c", "d")), HasSubstr("replace the machine that has taken its place"));
  EXPECT_EQ(Run(bob_, move("typo", "c")), "done");
  EXPECT_TRUE(world_.sites().at("").hosts.IsWhole());
  EXPECT_EQ(world_.ListMachines(""), Hosts("a,b,c"));
}

TEST_F(Planners, ARemovalWaitsForNodesThatAreNotReady) {
  for (const char* machine : {"a", "c"}) {
    world_.Apply(machine, &ModelCluster::Start);
  }
  EXPECT_EQ(Run(ann_, MachinesPlanner({.remove = {"b"}})), "done");
  EXPECT_EQ(world_.ListMachines(""), Hosts("a,c"));
}

TEST_F(Planners, AFolderThatHasSeenTheClusterRunFoundsNoOther) {
  EXPECT_EQ(Run(bob_, StatusPlanner()), "done");
  for (const char* machine : {"a", "b", "c"}) {
    world_.Apply(machine, &ModelCluster::Wipe);
  }
  EXPECT_THAT(Run(bob_, FoundPlanner("again")), HasSubstr("has run before"));
}

TEST_F(Planners, NoFolderIssuesCertificatesWhileTheCasAreReplaced) {
  EXPECT_THAT(Run(ann_, ReplaceCa("a,b,c", false, 9)), HasSubstr("no such step"));
  EXPECT_EQ(Run(ann_, ReplaceCa("a,b,c", false, 1)), "done");
  EXPECT_THAT(Run(bob_, Add("d")), HasSubstr("ann@ann is replacing the CAs"));
  EXPECT_THAT(Run(bob_, RenewPlanner()), HasSubstr("ann@ann is replacing the CAs"));
  const MachinesPlanner repair({.replace = "c", .force = true});
  EXPECT_THAT(Preview(bob_, repair), testing::Not(Contains(HasSubstr("folder of c"))));
  EXPECT_EQ(Run(bob_, repair), "done");
}

TEST_F(Planners, ACopyFromBeforeTheOldCaWasRefusedIssuesNoCertificates) {
  EXPECT_EQ(Run(ann_, ReplaceCa("a,b,c", false, 2)), "done");
  bob_ = ann_;
  EXPECT_EQ(Run(ann_, ReplaceCa("a,b,c")), "done");
  EXPECT_THAT(Run(bob_, Add("d")), HasSubstr("from the middle of a replacement"));
  EXPECT_EQ(Run(ann_, Add("d")), "done");
}

TEST_F(Planners, ACopyFromAnEarlierReplacementDoesNotEndTheNextOne) {
  EXPECT_EQ(Run(ann_, ReplaceCa("a,b,c", false, 2)), "done");
  bob_ = ann_;
  EXPECT_EQ(Run(ann_, ReplaceCa("a,b,c", true)), "done");
  EXPECT_EQ(Run(ann_, MachinesPlanner({.replace = "c", .with = Hosts("d")[0]})), "done");
  EXPECT_EQ(Run(ann_, ReplaceCa("a,b,d", false, 1)), "done");
  EXPECT_EQ(Run(bob_, ReplaceCa("a,b,d", false, 1)), "done");
  EXPECT_EQ(Run(ann_, ReplaceCa("a,b,d", true)), "done");
  EXPECT_FALSE(world_.AdmitsOutsider());
}

TEST_F(Planners, AnotherFolderFinishesAReplacementWhoseKeysItLacks) {
  ModelCommand first = Begin(ann_, ReplaceCa("a,b,c"));
  while (bob_.Reaches("", "a")) {
    first.Advance({});
    world_.Tick();
  }
  EXPECT_EQ(Run(bob_, ReplaceCa("a,b,c")), "done");
  EXPECT_EQ(Run(bob_, ReplaceCa("a,b,c", true)), "done");
  EXPECT_TRUE(bob_.Reaches("", "a"));
  EXPECT_FALSE(ann_.Reaches("", "a"));
}

TEST_F(Planners, AMachineThatLeavesDuringAReplacementIsLockedOutToo) {
  EXPECT_EQ(Run(ann_, ReplaceCa("a,b,c", false, 2)), "done");
  EXPECT_EQ(Run(ann_, MachinesPlanner({.remove = {"c"}})), "done");
  EXPECT_THAT(Run(ann_, ReplaceCa("a,b,c")), HasSubstr("the cluster lists a,b;"));
  EXPECT_EQ(Run(ann_, ReplaceCa("a,b")), "done");
  EXPECT_FALSE(world_.AdmitsOutsider());

  // So is one that comes and goes while the command waits for the clients.
  EXPECT_EQ(Run(ann_, Add("d")), "done");
  EXPECT_EQ(Run(ann_, MachinesPlanner({.remove = {"d"}})), "done");
  EXPECT_TRUE(world_.AdmitsOutsider());
  EXPECT_EQ(Run(ann_, ReplaceCa("a,b", true)), "done");
  EXPECT_FALSE(world_.AdmitsOutsider());
}

TEST_F(Planners, ACopyThatMissedTheRepetitionForADepartedMachineLocksItOutToo) {
  EXPECT_EQ(Run(ann_, ReplaceCa("a,b,c")), "done");
  EXPECT_EQ(Run(ann_, MachinesPlanner({.replace = "c", .with = Hosts("d")[0]})), "done");
  bob_ = ann_;
  EXPECT_EQ(Run(ann_, ReplaceCa("a,b,d", false, 1)), "done");
  EXPECT_EQ(Run(bob_, ReplaceCa("a,b,d", true)), "done");
  EXPECT_FALSE(world_.AdmitsOutsider());
}

class RegionPlanners : public Planners {
 protected:
  RegionPlanners()
      : Planners({.regions = {{"eu", Hosts("a,b,c")}, {"us", Hosts("d")}},
                  .witnesses = Hosts("w"),
                  .round_trip = Millis(50)}) {}

  static IdentityPlanner Identity(IdentityCall call, const char* name,
                                  const std::string& token = {}) {
    return IdentityPlanner({call, {.name = name, .token_sha256 = token}});
  }
  ModelIdentities& IdentitiesOf(const char* cluster) {
    return world_.FindNewestLog(cluster)->identities;
  }

  const std::string token_ = world_.CreateId();
};

TEST_F(RegionPlanners, ARegionIsRepairedWithoutTheGlobalTier) {
  for (const char* machine : {"d", "w"}) {
    world_.Apply(machine, &ModelCluster::Stop);
  }
  EXPECT_EQ(Run(ann_, MachinesPlanner({.replace = "b", .with = Hosts("e")[0]})), "done");
  EXPECT_THAT(Run(ann_, MachinesPlanner({.replace = "a", .with = Hosts("f")[0]})),
              HasSubstr("the region's part is done"));
  EXPECT_EQ(world_.ListMachines("eu"), Hosts("f,e,c"));

  for (const char* machine : {"d", "w"}) {
    world_.Apply(machine, &ModelCluster::Start);
  }
  EXPECT_EQ(Run(ann_, MachinesPlanner({.replace = "a", .with = Hosts("f")[0]})), "done");
  EXPECT_EQ(world_.ListMachines("global"), cluster::VotersOn(Hosts("f,d,w")));
}

TEST_F(RegionPlanners, AnyFolderRemovesARegionThatHasNeverRun) {
  installs_ = false;
  EXPECT_THAT(Run(ann_, AddRegionPlanner("typo", Hosts("e"), "seed")),
              HasSubstr("e is unreachable"));
  EXPECT_EQ(Run(bob_, RemoveRegionPlanner("typo", "")), "done");
  EXPECT_EQ(world_.ListMachines("global"), cluster::VotersOn(Hosts("a,d,w")));
  EXPECT_EQ(Run(ann_, StatusPlanner()), "done");
  EXPECT_FALSE(ann_.folder().clusters.contains("typo"));
}

TEST_F(RegionPlanners, ARegionWithAMistypedHostIsAddedAgainWithTheRightOne) {
  installs_ = false;
  EXPECT_THAT(Run(ann_, AddRegionPlanner("ap", Hosts("typo"), "seed")), HasSubstr("unreachable"));
  installs_ = true;
  EXPECT_EQ(Run(bob_, AddRegionPlanner("ap", Hosts("e"), "seed")), "done");
  EXPECT_EQ(world_.ListMachines("global"), cluster::VotersOn(Hosts("a,d,w,e")));
}

TEST_F(RegionPlanners, AnOldFolderRemovesTheVotersOfALostRegionThatItHasNeverSeen) {
  EXPECT_EQ(Run(ann_, AddRegionPlanner("ap", Hosts("e"), "seed")), "done");
  world_.Apply("e", &ModelCluster::Stop);
  EXPECT_EQ(Run(bob_, RemoveRegionPlanner("ap", "")), "done");
  EXPECT_EQ(world_.ListMachines("global"), cluster::VotersOn(Hosts("a,d,w")));
}

TEST_F(RegionPlanners, AnOldFolderContinuesAnAdditionThatUsesANameAgain) {
  EXPECT_EQ(Run(ann_, AddRegionPlanner("ap", Hosts("e"), "seed")), "done");
  bob_ = ann_;
  EXPECT_EQ(Run(ann_, RemoveRegionPlanner("ap", "")), "done");
  world_.Apply("e", &ModelCluster::Stop);
  world_.Apply("e", &ModelCluster::Wipe);
  ModelCommand interrupted = Begin(ann_, AddRegionPlanner("ap", Hosts("f"), "seed"));
  const auto is_name_free = [&] {
    const Facts& facts = interrupted.change().facts();
    return facts.global_record() != nullptr && !facts.global_record()->removed.contains("ap");
  };
  while (!is_name_free()) {
    interrupted.Advance({});
    world_.Tick();
  }
  EXPECT_EQ(Run(bob_, AddRegionPlanner("ap", Hosts("f"), "seed")), "done");
  EXPECT_EQ(world_.ListMachines("global"), cluster::VotersOn(Hosts("a,d,w,f")));
}

TEST_F(RegionPlanners, ANewRegionDropsAnIdentityThatWasRemovedWhileItsCopyWasOnTheWay) {
  EXPECT_EQ(Run(ann_, Identity(IdentityCall::kAdd, "shop")), "done");
  EXPECT_EQ(Run(ann_, Identity(IdentityCall::kRemove, "shop")), "done");
  installs_ = false;
  EXPECT_THAT(Run(ann_, AddRegionPlanner("ap", Hosts("e"), "seed")), HasSubstr("unreachable"));
  Install(ann_, "e");
  ModelCommand command = Begin(ann_, AddRegionPlanner("ap", Hosts("e"), "seed"));
  while (world_.FindNewestLog("ap") == nullptr && !command.change().outcome().has_value()) {
    command.Advance({});
    world_.Tick();
  }
  ASSERT_NE(world_.FindNewestLog("ap"), nullptr);
  const ChangeIdentity late_copy{IdentityCall::kAdd, {.name = "shop"}};
  ASSERT_TRUE(IdentitiesOf("ap").Change(late_copy, world_.wall()).ok());
  EXPECT_EQ(Finish(ann_, command), "done");
  EXPECT_TRUE(IdentitiesOf("ap").List({.identities = true}).list.at("shop").removed);
}

TEST_F(RegionPlanners, SyncRefusesASourceThatIsBehindUnlessItIsForced) {
  EXPECT_EQ(Run(ann_, Identity(IdentityCall::kAdd, "shop", token_)), "done");
  IdentitiesOf("us") = {};
  EXPECT_THAT(Run(ann_, SyncPlanner("us", false, "seed")),
              HasSubstr("us is behind global, which has later changes of shop"));
  EXPECT_THAT(Preview(ann_, SyncPlanner("eu", false, "seed")),
              ElementsAre(HasSubstr("us: add or update the identity shop (role user;")));
  EXPECT_TRUE(IdentitiesOf("eu").Accepts(token_));
  EXPECT_EQ(Run(ann_, SyncPlanner("us", true, "seed")), "done");
  EXPECT_TRUE(IdentitiesOf("eu").HasRevoked(token_));
}

TEST_F(RegionPlanners, ANewTokenDoesNotMakeTheRightsOfARestoredRegionLookNewer) {
  EXPECT_EQ(Run(ann_, Identity(IdentityCall::kAdd, "shop")), "done");
  const ModelIdentities backup = IdentitiesOf("us");
  EXPECT_EQ(Run(ann_, IdentityPlanner({IdentityCall::kSet, {.name = "shop", .role = "reader"}})),
            "done");
  IdentitiesOf("us") = backup;
  EXPECT_EQ(Run(ann_, Identity(IdentityCall::kAddToken, "shop", token_)), "done");
  EXPECT_THAT(Run(ann_, SyncPlanner("us", false, "seed")), HasSubstr("us is behind"));
  EXPECT_EQ(Run(ann_, SyncPlanner("eu", false, "seed")), "done");
  EXPECT_EQ(IdentitiesOf("us").List({.identities = true}).list.at("shop").caller.role, "reader");
}

TEST_F(RegionPlanners, ATokenThatOnlyOneClusterHasRevokedReachesNoOther) {
  IdentitiesOf("eu").Revoke({token_});
  EXPECT_THAT(Run(ann_, Identity(IdentityCall::kAdd, "shop", token_)), HasSubstr("was revoked"));
  EXPECT_TRUE(IdentitiesOf("us").List({.identities = true}).list.empty());
}

TEST(Sync, ASourceThatCannotListRevocationsIsBehindATokenThatWasAddedLater) {
  const auto at = [](std::int64_t second) { return WallTime(Seconds(second)); };
  Identities source;
  source.list["shop"].changed_at = at(20);
  Identities target;
  target.list["shop"].changed_at = at(10);
  target.list["shop"].tokens = {{"id", at(15), "hash"}};
  EXPECT_THAT(ListNewer(source, target), ElementsAre());
  target.list["shop"].tokens = {{"id", at(25), "hash"}};
  EXPECT_THAT(ListNewer(source, target), ElementsAre("shop"));
}

TEST(Sync, AnUnfinishedCopyIsNoSource) {
  Identities source{{}, std::vector<std::string>()};
  Identities target = source;
  source.list["shop"].changed_at = WallTime(Seconds(20));
  source.list["shop"].tokens = {{"id", {}, std::string(32, 'a') + std::string(32, '0')}};
  target.list["shop"].removed = true;
  EXPECT_THAT(ListNewer(source, target), ElementsAre("shop"));
  EXPECT_THAT(ListNewer(/*source=*/target, /*target=*/source), ElementsAre());
}

TEST(Record, SurvivesItsEncodingAndIsEmptyIfDamaged) {
  const Record record{
      .claim = Claim{"id", "ann", "desk", 7, "holdfast \"x\"", WallTime(Seconds(9))},
      .replacement = CaProgress{"api", "node", "members", "ann@desk"},
      .departed = {"c"},
      .joining = {{"ap", Hosts("x=a:7500,b")}},
      .removed = {{"us", {}}}};
  const std::string text = EncodeRecord(record);
  EXPECT_EQ(DecodeRecord(text), record);
  EXPECT_EQ(DecodeRecord(text.substr(1)), Record());
}

// The machines have new addresses, and report their old ones until a recovery has finished.
TEST(Directory, KeepsItsAddressesWhileNoQuorumConfirmsOthers) {
  const Target target{.name = "", .machines = Hosts("d")};
  cluster::Report report;
  report.membership.phase = cluster::Phase::kVoter;
  report.membership.machines = Hosts("a");
  cluster::Observation seen;
  seen.contacts.push_back({target.machines.front(), report, {}});
  Facts facts;
  facts.clusters.emplace_back(target).SetSurvey(seen, target);
  Directory directory({target}, /*finds_regions=*/false);
  EXPECT_TRUE(directory.Update(facts));
  EXPECT_EQ(directory.targets().front().machines, Hosts("d,a"));
}

TEST(Facts, TheRecordIsNotReadThroughADamagedMember) {
  const Target target{.name = "", .machines = Hosts("a,b,c")};
  cluster::Observation seen;
  seen.view.emplace().machines = target.machines;
  for (const Machine& machine : target.machines) {
    seen.view->members.push_back(
        {.id = seen.contacts.size() + 1, .name = machine.name, .peer_url = machine.PeerUrl()});
    cluster::Report report;
    report.membership.phase = cluster::Phase::kVoter;
    report.has_quorum = true;
    seen.contacts.push_back({machine, report, {}});
  }
  seen.view->damaged_members = {1};
  ClusterFacts facts(target);
  facts.SetSurvey(seen, target);
  facts.ReadRecord(target, [&](const Machine& machine) -> Result<cluster::StoredRecord> {
    cluster::StoredRecord stored;
    stored.view = machine.name == "b" ? cluster::View() : *seen.view;
    return stored;
  });
  ASSERT_TRUE(facts.record.ok());
  EXPECT_EQ(facts.record->through.name, "c");
}

TEST(Claims, AClusterThatCannotStoreOneIsRepairedWithoutIt) {
  Facts facts;
  ClusterFacts& full = facts.clusters.emplace_back(Target{.name = "eu"});
  full.record = VersionedRecord();
  cluster::Report report;
  report.member.emplace().no_space = true;
  full.seen.contacts.push_back({{}, report, {}});
  facts.clusters.emplace_back(Target{.name = "old"}).record = UnsupportedError("release 0.4.0");
  Claim own;
  own.id = "id";
  EXPECT_FALSE(Claims(own).Acquire(facts, facts.ListNames(), {})->has_value());
}

}  // namespace
}  // namespace holdfast::admin
