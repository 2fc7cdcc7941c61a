// A machine whose folder lists peers that have since been replaced loses its disk. It must find its
// cluster, and a recovery on it must not end the quorum of the machines that it does not know.
#include <random>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "service/cluster/discovery.h"
#include "service/cluster/testing/model_cluster.h"

namespace holdfast::cluster {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

// The cluster is founded on a, b and c.
class StaleList : public ::testing::Test {
 protected:
  enum Host : ModelCluster::HostId { kA, kB, kC, kD, kE };

  StaleList() {
    for (const Host host : {kA, kB, kC}) {
      cluster_.AddHost({all_[host], {all_[kA], all_[kB], all_[kC]}});
    }
    for (const Host host : {kD, kE}) {
      cluster_.AddHost({all_[host], {all_[kA], all_[host]}});
    }
  }

  void TearDown() override { EXPECT_EQ(cluster_.violation(), ""); }

  void RunFor(Duration duration) {
    for (const BootTime end = now_ + duration; now_ < end; now_ += Seconds(1)) {
      for (const Host host : {kA, kB, kC, kD, kE}) {
        cluster_.RunRound(host);
      }
    }
  }

  // Founds the cluster, moves it to these machines, and stops the others.
  void MoveTo(const std::string& list) {
    RunFor(Seconds(2));
    ASSERT_TRUE(cluster_.GrantPermit(all_[kA]).ok());
    RunFor(Seconds(20));
    const Machines machines = *ParseMachines(list, "machines");
    const View view = cluster_.GetRecord(all_[kA])->view;
    founded_ = view.etcd_id;
    ASSERT_TRUE(cluster_.StoreMachines(all_[kA], machines, view.machines_revision).ok());
    RunFor(Seconds(30));
    for (const Host host : {kA, kB, kC, kD, kE}) {
      if (!IsListed(machines, all_[host])) {
        cluster_.Stop(host);
      }
    }
    ASSERT_TRUE(cluster_.IsWhole()) << cluster_.Describe();
  }

  // The command hears from no machine.
  void WipeAndRestoreA() {
    cluster_.Stop(kA);
    cluster_.Wipe(kA);
    SetConnected(false);
    ASSERT_TRUE(cluster_.Recover(kA).ok());
    SetConnected(true);
  }

  // Reinstalls these hosts as an unrelated cluster.
  void FoundOtherCluster(const std::vector<Host>& hosts, const std::string& region) {
    Machines machines;
    for (const Host host : hosts) {
      machines.push_back(all_[host]);
    }
    for (const Host host : hosts) {
      cluster_.Wipe(host);
      cluster_.InstallFolder(host, {all_[host], machines, region});
      cluster_.Start(host);
    }
    RunFor(Seconds(2));
    ASSERT_TRUE(cluster_.GrantPermit(machines.front()).ok());
    RunFor(Seconds(20));
    ASSERT_TRUE(ReportOf(hosts.back()).node_is_ready) << cluster_.Describe();
  }

  void SetConnected(bool is_connected) {
    cluster_.set_can_talk([is_connected](const Machine& from, const Machine& to) {
      return is_connected || from == to;
    });
  }

  void ExpectFoundedClusterIsWhole() {
    EXPECT_TRUE(cluster_.IsWhole()) << cluster_.Describe();
    EXPECT_EQ(cluster_.FindNewestEtcd()->view().etcd_id, founded_);
  }

  const Report& ReportOf(Host host) const { return cluster_.hosts()[host].supervisor.report; }
  std::uint64_t ClusterOf(Host host) const { return ReportOf(host).membership.cluster.etcd_id; }

  const Machines all_ = *ParseMachines("a,b,c,d,e", "machines");
  std::mt19937 random_{1};
  BootTime now_{};
  ModelCluster cluster_{random_, now_};
  std::uint64_t founded_ = 0;
};

TEST_F(StaleList, AWipedMachineRejoinsThroughItsCallers) {
  MoveTo("a,d,e");
  cluster_.Wipe(kA);
  RunFor(Seconds(15));
  ExpectFoundedClusterIsWhole();
}

TEST_F(StaleList, ARestoreSeesTheQuorumOfTheCallers) {
  MoveTo("a,d,e");
  cluster_.Wipe(kA);
  cluster_.RunRound(kD);
  const Status restored = cluster_.Recover(kA);
  ASSERT_FALSE(restored.ok());
  EXPECT_THAT(restored.error().message, HasSubstr("d still belongs to a cluster with a quorum"));
}

TEST_F(StaleList, AVoidRecoveryThatHasGrantedNothingIsGivenUp) {
  MoveTo("a,d,e");
  WipeAndRestoreA();
  cluster_.Start(kA);
  RunFor(Seconds(15));
  ExpectFoundedClusterIsWhole();
}

TEST_F(StaleList, AVoidRecoveryThatHasGrantedWaitsForTheOperator) {
  MoveTo("a,d,e");
  WipeAndRestoreA();
  SetConnected(false);
  cluster_.Start(kA);
  RunFor(Seconds(5));
  cluster_.GrantLock(kA);
  SetConnected(true);
  RunFor(Seconds(60));
  EXPECT_THAT(ReportOf(kA).problem, HasSubstr("has since granted tokens"));
  EXPECT_TRUE(ReportOf(kD).node_is_ready);

  // A short silence does not start the node, but the end of the other cluster does.
  cluster_.Stop(kD);
  cluster_.Stop(kE);
  RunFor(Seconds(10));
  EXPECT_FALSE(ReportOf(kA).node_runs);
  RunFor(QuorumMemory::kLife);
  EXPECT_TRUE(ReportOf(kA).node_is_ready);
}

TEST_F(StaleList, ARecoveryFindsTheQuorumThroughAMachineThatHasLeft) {
  MoveTo("a,b,c");
  cluster_.Stop(kA);
  const View view = cluster_.GetRecord(all_[kB])->view;
  ASSERT_TRUE(cluster_.StoreMachines(all_[kB], {all_[kD], all_[kE]}, view.machines_revision).ok());
  cluster_.Start(kD);
  cluster_.Start(kE);
  RunFor(Seconds(60));
  ASSERT_EQ(ReportOf(kB).membership.phase, Phase::kNoMember) << cluster_.Describe();

  cluster_.Start(kA);
  SetConnected(false);
  cluster_.RunRound(kA);
  SetConnected(true);
  const Status recovered = cluster_.Recover(kA, false);
  ASSERT_FALSE(recovered.ok());
  EXPECT_THAT(recovered.error().message, HasSubstr("still belongs to a cluster with a quorum"));
  cluster_.RunRound(kA);
  EXPECT_THAT(ReportOf(kA).problem, Not(HasSubstr("recover")));
}

TEST_F(StaleList, AVoidRecoveryStaysStoppedThroughARestart) {
  MoveTo("a,d,e");
  WipeAndRestoreA();
  SetConnected(false);
  cluster_.Start(kA);
  RunFor(Seconds(5));
  cluster_.GrantLock(kA);
  SetConnected(true);
  RunFor(Seconds(5));

  SetConnected(false);
  cluster_.Start(kA);
  RunFor(Seconds(10));
  EXPECT_FALSE(ReportOf(kA).node_runs);
  EXPECT_THAT(ReportOf(kA).problem, HasSubstr("has since granted tokens"));
  RunFor(QuorumMemory::kLife);
  EXPECT_TRUE(ReportOf(kA).node_is_ready);
  EXPECT_EQ(cluster_.hosts()[kA].disk.overlooked_voter, "");
}

TEST_F(StaleList, AnotherRegionNeitherVoidsNorBlocksARecovery) {
  cluster_.InstallFolder(kA, {all_[kA], {all_[kA], all_[kB], all_[kC]}, "eu"});
  MoveTo("a,b,c");
  cluster_.Stop(kB);
  cluster_.Stop(kC);
  WipeAndRestoreA();
  cluster_.Start(kA);
  FoundOtherCluster({kC, kD, kE}, "us");
  EXPECT_TRUE(ReportOf(kA).node_is_ready) << cluster_.Describe();
  EXPECT_NE(ClusterOf(kA), ClusterOf(kC));
  EXPECT_TRUE(cluster_.Recover(kA, false).ok());
}

TEST_F(StaleList, AnInheritedMachineObjectsOnlyIfItIsRelated) {
  MoveTo("a,b,c");
  cluster_.Stop(kB);
  cluster_.Stop(kC);
  WipeAndRestoreA();
  ModelDisk disk = cluster_.hosts()[kA].disk;
  disk.membership->machines = {all_[kA]};
  cluster_.ReplaceDisk(kA, disk);
  cluster_.InstallFolder(kA, {all_[kA], {all_[kA]}});
  FoundOtherCluster({kC, kD, kE}, "");
  ASSERT_TRUE(cluster_.Recover(kA, false).ok());
  EXPECT_EQ(FormatMachines(cluster_.hosts()[kA].disk.membership->asked), "a,b");

  cluster_.ReplaceDisk(kA, disk);
  const View view = cluster_.GetRecord(all_[kC])->view;
  const Machines machines = {all_[kC], all_[kD], all_[kA]};
  ASSERT_TRUE(cluster_.StoreMachines(all_[kC], machines, view.machines_revision).ok());
  RunFor(Seconds(3));
  EXPECT_FALSE(cluster_.Recover(kA, false).ok());
}

TEST_F(StaleList, AJoinerOfRelease040DoesNotEndTheProtection) {
  MoveTo("a,d,e");
  WipeAndRestoreA();
  cluster_.set_can_talk(
      [](const Machine& from, const Machine& to) { return (from.name < "d") == (to.name < "d"); });
  cluster_.Wipe(kB);
  cluster_.Start(kA);
  cluster_.Start(kB);
  RunFor(Seconds(20));
  ASSERT_EQ(ReportOf(kB).membership.phase, Phase::kVoter);
  ModelDisk disk = cluster_.hosts()[kB].disk;
  const Machines asked = std::exchange(disk.membership->asked, {});
  cluster_.ReplaceDisk(kB, disk);
  cluster_.RunRound(kB);
  EXPECT_EQ(cluster_.hosts()[kB].disk.membership->asked, asked);

  // The report of b still lacks the list, as it always does at release 0.4.0.
  ASSERT_TRUE(ReportOf(kB).membership.asked.empty());
  const Observation seen = SurveyMachines({all_[kB], all_[kD]}, [this](const Machines& machines) {
    return cluster_.RequestReports(machines);
  });
  EXPECT_EQ(seen.NewestCluster()->membership.cluster.etcd_id, founded_);
}

TEST(SetAside, OfAVoidRecoveryNamesTheChangesThatAreLost) {
  const ClusterId founded{1, 0, 0};
  const ClusterId recovered{2, 1, 1};
  EXPECT_THAT(ExplainSetAside(recovered, founded), HasSubstr("identities and namespaces"));
  EXPECT_THAT(ExplainSetAside(founded, recovered), HasSubstr("recovered on another machine"));
}

TEST_F(StaleList, AnAskedVoterStaysThroughARestartOfItsQuorum) {
  MoveTo("a,b,d");
  WipeAndRestoreA();
  cluster_.Stop(kD);
  cluster_.Start(kB);
  cluster_.Start(kA);
  RunFor(Seconds(10));
  cluster_.Start(kD);
  RunFor(Seconds(20));
  ExpectFoundedClusterIsWhole();
}

TEST_F(StaleList, WithoutAQuorumOnlyTheAskedMachinesYield) {
  MoveTo("a,b,d");
  WipeAndRestoreA();
  cluster_.Stop(kD);
  RunFor(Seconds(1));
  cluster_.Start(kA);
  RunFor(QuorumMemory::kLife + Seconds(15));
  EXPECT_EQ(ClusterOf(kB), ClusterOf(kA));

  cluster_.Start(kD);
  RunFor(2 * QuorumMemory::kLife);
  EXPECT_EQ(ClusterOf(kD), founded_);
  EXPECT_THAT(ReportOf(kD).problem, HasSubstr("keeps its data"));

  // It yields once the recovered cluster lists it.
  const View view = cluster_.GetRecord(all_[kA])->view;
  const Machines machines = {all_[kA], all_[kB], all_[kD]};
  ASSERT_TRUE(cluster_.StoreMachines(all_[kA], machines, view.machines_revision).ok());
  RunFor(Seconds(15));
  EXPECT_TRUE(cluster_.IsWhole()) << cluster_.Describe();
  EXPECT_NE(ClusterOf(kD), founded_);
}

TEST_F(StaleList, ARecoveryOfRelease040ReplacesEveryCluster) {
  MoveTo("a,d,e");
  WipeAndRestoreA();
  ModelDisk disk = cluster_.hosts()[kA].disk;
  disk.membership->asked.clear();
  cluster_.ReplaceDisk(kA, disk);
  cluster_.Start(kA);
  RunFor(Seconds(15));
  EXPECT_EQ(ClusterOf(kD), disk.membership->cluster.etcd_id);
}

TEST_F(StaleList, ARecoveryIsAdvisedOnlyAfterStateHasLostItsQuorum) {
  RunFor(Seconds(5));
  EXPECT_THAT(ReportOf(kB).problem, HasSubstr("needs a permit"));
  EXPECT_THAT(ReportOf(kB).problem, Not(HasSubstr("recover")));
  MoveTo("a,b,c");
  cluster_.Wipe(kA);
  cluster_.Wipe(kB);
  RunFor(Seconds(5));
  EXPECT_THAT(ReportOf(kB).problem, HasSubstr("holdfast recover"));
  EXPECT_THAT(ReportOf(kC).problem, HasSubstr("holdfast recover"));
}

TEST(RecentCallers, AreBoundedAndExpire) {
  RecentCallers callers;
  for (int port = 1; port <= 100; ++port) {
    callers.Add({"a", "a", port}, BootTime());
  }
  callers.Add({"a", "a", 90}, BootTime() + Seconds(1));
  EXPECT_EQ(callers.List(BootTime() + Seconds(1)).size(), RecentCallers::kCallersMax);
  EXPECT_EQ(callers.List(BootTime() + RecentCallers::kLife), Machines({{"a", "a", 90}}));
}

}  // namespace
}  // namespace holdfast::cluster
