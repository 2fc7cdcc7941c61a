#include "service/cluster/maintenance.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "service/cluster/startup.h"

namespace holdfast::cluster {
namespace {

using Kind = MaintenanceStep::Kind;

constexpr std::uint64_t kQuota = 3200;
constexpr Duration kWindow = Seconds(60);

// Three healthy voters, of which `a` leads.
class MaintenanceTest : public testing::Test {
 protected:
  MaintenanceTest() {
    view_.etcd_id = 7;
    view_.has_log = true;
    view_.machines = *ParseMachines("a,b,c", "nodes");
    for (const Machine& machine : view_.machines) {
      const std::uint64_t id = view_.members.size() + 1;
      view_.members.push_back({id, machine.name, machine.PeerUrl(), false});
      view_.node_records[machine.name] = true;
      Report report;
      report.membership = {machine.name, Phase::kVoter, {7, 0, 0}, id, view_.machines};
      report.configured = view_.machines;
      report.has_quorum = report.node_is_ready = true;
      report.free_bytes = 10 * kQuota;
      reports_.push_back(report);
      SetSizes(id - 1, 100, 100);
    }
  }

  void SetSizes(std::size_t index, std::uint64_t file, std::uint64_t used, bool no_space = false) {
    reports_[index].member = MemberStatus{7, index + 1, "3.5.30", index == 0, no_space, file, used};
  }

  Observation Seen() const {
    Observation seen{{}, view_};
    for (const Report& report : reports_) {
      seen.contacts.push_back({{report.membership.name, report.membership.name}, report, {}, {}});
    }
    return seen;
  }

  MaintenanceStep PlanAfter(Duration time) {
    now_ += time;
    return maintenance_.Plan(reports_[0], Seen(), now_);
  }

  void List(const char* machines) {
    view_.machines = reports_[0].configured = *ParseMachines(machines, "nodes");
  }

  LocalFacts FactsOf(std::size_t index) const {
    LocalFacts local;
    local.membership = reports_[index].membership;
    local.self = {local.membership.name, local.membership.name};
    local.member = reports_[index].member;
    local.has_member_data = local.has_node_data = true;
    return local;
  }

  View view_;
  std::vector<Report> reports_;
  Maintenance maintenance_{{kQuota, kWindow, true}};
  BootTime now_{};
};

TEST_F(MaintenanceTest, DefragmentsOnlyAFileThatHasLongBeenMostlyUnused) {
  SetSizes(0, 99, 0);      // There is too little to gain.
  SetSizes(1, 1000, 501);  // Most of it is in use.
  SetSizes(2, 1000, 100);
  EXPECT_EQ(PlanAfter({}).kind, Kind::kNone);
  SetSizes(2, 1000, 900);  // The load has needed the space again.
  EXPECT_EQ(PlanAfter(kWindow / 2).kind, Kind::kNone);
  SetSizes(2, 1000, 100);
  EXPECT_EQ(PlanAfter(kWindow).kind, Kind::kNone);
  reports_[2].free_bytes = 199;
  EXPECT_EQ(PlanAfter(kWindow).kind, Kind::kNone);
  reports_[2].free_bytes = 200;
  const MaintenanceStep step = PlanAfter({});
  EXPECT_EQ(step.kind, Kind::kDefragment);
  EXPECT_EQ(step.member.name, "c");
}

TEST_F(MaintenanceTest, TheLeaderGoesLastAndHandsOverFirst) {
  SetSizes(0, 1000, 100);
  SetSizes(1, 1000, 100);
  PlanAfter({});
  EXPECT_EQ(PlanAfter(kWindow).member.name, "b");
  SetSizes(1, 100, 100);
  EXPECT_EQ(PlanAfter(Seconds(1)).kind, Kind::kNone);
  EXPECT_EQ(PlanAfter(Maintenance::kHealthyTime).kind, Kind::kMoveLeader);
}

TEST_F(MaintenanceTest, ClearsAnAlarmOnlyWhenEveryFileHasSpace) {
  SetSizes(0, 100, 100, true);
  SetSizes(1, kQuota, kQuota, true);
  EXPECT_EQ(PlanAfter({}).kind, Kind::kCompact);
  EXPECT_EQ(PlanAfter(Maintenance::kHealthyTime).kind, Kind::kNone);
  SetSizes(1, kQuota, 100, true);
  EXPECT_EQ(PlanAfter(Seconds(1)).kind, Kind::kDefragment);
  SetSizes(1, 100, 100, true);
  EXPECT_EQ(PlanAfter(Seconds(1)).kind, Kind::kClearAlarm);
}

TEST_F(MaintenanceTest, FollowsTheConfiguredListOnceAllAgree) {
  reports_[0].configured = reports_[1].configured = *ParseMachines("a,b,c,d,e", "nodes");
  EXPECT_EQ(PlanAfter({}).kind, Kind::kNone);
  reports_[2].configured = reports_[0].configured;
  EXPECT_EQ(PlanAfter({}).machines.size(), 5U);
}

TEST_F(MaintenanceTest, RemovesALearnerWhoseMachineIsGone) {
  view_.members[2].is_learner = true;
  reports_.pop_back();
  EXPECT_EQ(PlanAfter({}).kind, Kind::kNone);
  EXPECT_EQ(PlanAfter(Maintenance::kLearnerTimeout).kind, Kind::kRemoveMember);
}

TEST_F(MaintenanceTest, PostponesARemovalThatWouldStallEtcd) {
  view_.machines.pop_back();
  reports_.pop_back();
  reports_[0].configured = view_.machines;
  reports_[1].has_blocked_stream = true;
  EXPECT_EQ(PlanAfter({}).kind, Kind::kNone);
  // One failed read does not show that the quorum can do without this member.
  reports_[1].has_quorum = false;
  EXPECT_EQ(PlanAfter({}).kind, Kind::kNone);
  reports_[1].has_quorum = true;
  reports_[1].has_blocked_stream = false;
  EXPECT_EQ(PlanAfter({}).kind, Kind::kRemoveMember);
}

TEST_F(MaintenanceTest, AViewAloneDoesNotShowThatMostVotersAreHealthy) {
  reports_.pop_back();
  EXPECT_TRUE(AreMostVotersHealthy(Seen()));
  reports_[1].has_quorum = false;
  EXPECT_FALSE(AreMostVotersHealthy(Seen()));
}

TEST_F(MaintenanceTest, NodesRestartInTurn) {
  reports_[1].node_is_outdated = reports_[2].node_is_outdated = true;
  EXPECT_TRUE(MayRestartNode("b", Seen()));
  EXPECT_FALSE(MayRestartNode("c", Seen()));
  reports_[1].node_is_outdated = reports_[1].node_is_ready = false;
  EXPECT_FALSE(MayRestartNode("c", Seen()));
  reports_[1].node_is_ready = true;
  EXPECT_TRUE(MayRestartNode("c", Seen()));
}

TEST_F(MaintenanceTest, ALeavingMemberMayRebootUntilItsSuccessorStarts) {
  List("a,b,d");
  EXPECT_EQ(PlanAfter({}).kind, Kind::kNone);
  reports_.pop_back();
  EXPECT_EQ(PlanAfter(Maintenance::kRebootTime).kind, Kind::kNone);
  EXPECT_EQ(PlanAfter(Maintenance::kHealthyTime).kind, Kind::kNone);
  reports_.emplace_back().membership.name = "d";
  EXPECT_EQ(PlanAfter({}).kind, Kind::kRemoveMember);
  reports_.pop_back();
  EXPECT_EQ(PlanAfter(Maintenance::kRebootTime).kind, Kind::kRemoveMember);
}

TEST_F(MaintenanceTest, ARecordIsDeletedBetweenTwoRemovals) {
  List("a");
  EXPECT_EQ(PlanAfter({}).member.name, "b");
  view_.members.erase(view_.members.begin() + 1);
  reports_[1].node_runs = true;
  EXPECT_EQ(PlanAfter({}).kind, Kind::kNone);
  reports_[1].node_runs = false;
  EXPECT_EQ(PlanAfter({}).kind, Kind::kDeleteNodeRecord);
  view_.node_records.erase("b");
  EXPECT_EQ(PlanAfter({}).member.name, "c");
}

TEST_F(MaintenanceTest, TheLastCopyIsNotRemoved) {
  view_.node_records["a"] = false;
  EXPECT_TRUE(CheckRemoval(Seen(), view_.members[2]).ok());
  reports_[1].node_is_ready = false;  // Its record may describe a disk that was wiped.
  EXPECT_FALSE(CheckRemoval(Seen(), view_.members[2]).ok());
  EXPECT_FALSE(CheckResize(Seen(), *ParseMachines("a,b,d", "nodes")).ok());
  EXPECT_TRUE(CheckRemoval(Seen(), view_.members[0]).ok());
  view_.damaged_members = {3};
  EXPECT_FALSE(CheckRemoval(Seen(), view_.members[2]).ok());
}

TEST_F(MaintenanceTest, AnEmptyDiskIsNoCopyWhileEtcdIsOutOfSpace) {
  reports_[1].node_is_ready = false;
  reports_[1].member->no_space = true;
  EXPECT_TRUE(Seen().HasCopy(view_.members[1]));
  reports_[1].lacks_node_data = true;
  EXPECT_FALSE(Seen().HasCopy(view_.members[1]));
}

TEST_F(MaintenanceTest, TheLeadershipMovesFromADamagedMemberToAnIntactOne) {
  view_.damaged_members = {2};
  EXPECT_EQ(PlanAfter({}).kind, Kind::kNone);
  view_.damaged_members = {1, 2};
  const MaintenanceStep step = PlanAfter({});
  EXPECT_EQ(step.kind, Kind::kMoveLeader);
  EXPECT_EQ(step.member.name, "c");
  reports_[2].member_is_damaged = true;
  EXPECT_EQ(PlanAfter({}).kind, Kind::kNone);
}

using StartupTest = MaintenanceTest;

TEST_F(StartupTest, NoLearnerIsAddedWhileADamagedMemberLeads) {
  view_.members.pop_back();
  reports_[2].membership.phase = Phase::kNoMember;
  EXPECT_EQ(PlanStartup(FactsOf(2), Seen()).step, StartupPlan::Step::kDeleteNodeRecord);
  view_.node_records.erase("c");
  view_.damaged_members = {1};
  EXPECT_EQ(PlanStartup(FactsOf(2), Seen()).step, StartupPlan::Step::kNone);
  view_.damaged_members = {2};
  EXPECT_EQ(PlanStartup(FactsOf(2), Seen()).step, StartupPlan::Step::kAddLearner);
}

TEST_F(StartupTest, ALearnerNeedsACopyUnlessEtcdIsOutOfSpace) {
  view_.members[2].is_learner = true;
  view_.node_records.erase("c");
  reports_[2].membership.phase = Phase::kJoining;
  EXPECT_TRUE(PlanStartup(FactsOf(2), Seen()).run_node);
  EXPECT_EQ(PlanStartup(FactsOf(2), Seen()).step, StartupPlan::Step::kNone);
  SetSizes(0, kQuota, kQuota, true);
  EXPECT_EQ(PlanStartup(FactsOf(2), Seen()).step, StartupPlan::Step::kPromote);
}

TEST_F(StartupTest, AVoterThatCannotReachItselfStartsUnlessItHasMetItsOriginal) {
  LocalFacts local = FactsOf(2);
  local.was_clone = true;
  EXPECT_TRUE(PlanStartup(local, Seen()).run_node);  // The address leads here again.
  reports_.pop_back();
  EXPECT_FALSE(PlanStartup(local, Seen()).run_member);
  local.was_clone = false;
  EXPECT_TRUE(PlanStartup(local, Seen()).run_node);
  local.is_starting = true;
  EXPECT_FALSE(PlanStartup(local, Seen()).run_member);
}

TEST_F(StartupTest, ARecoveredMachineGrantsNothingBelowATokenThatAnOldOneReports) {
  LocalFacts local = FactsOf(0);
  local.membership.cluster = {7, 1, 100};
  reports_[1].last_token = 100;
  EXPECT_TRUE(PlanStartup(local, Seen()).run_node);
  reports_[1].last_token = 200;
  EXPECT_FALSE(PlanStartup(local, Seen()).run_node);
  EXPECT_THAT(PlanStartup(local, Seen()).problem, testing::HasSubstr("b has seen token 200"));
  local.last_token = 200;
  EXPECT_TRUE(PlanStartup(local, Seen()).run_node);
}

TEST(RecoveredMachines, AreTheStoredOnesUnlessAnAddressHasChanged) {
  const auto choose = [](const char* text) {
    const Machines configured = *ParseMachines(text, "nodes");
    return FormatMachines(
        ChooseRecoveredMachines(configured[0], *ParseMachines("a,b,d", "nodes"), configured));
  };
  EXPECT_EQ(choose("a,b,c"), "a,b,d");
  for (const char* renumbered : {"a=x,b,d", "a,b=y,d=z", "x,y,z"}) {
    EXPECT_EQ(choose(renumbered), renumbered);
  }
}

}  // namespace
}  // namespace holdfast::cluster
