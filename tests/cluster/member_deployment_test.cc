// Tests nodes on an etcd that operators reinstall, restore and restrict.
#include <algorithm>
#include <string>

#include <gtest/gtest.h>

#include "common/base/planted.h"
#include "service/replication/member.h"
#include "tests/cluster/cluster_steps.h"
#include "tools/sim/cluster.h"

namespace holdfast::engine {
namespace {

void Reinstall(sim::Cluster& cluster, int node) {
  cluster.Kill(node);
  cluster.LoseDisk(node);
  cluster.Start(node);
}

// Returns the violation, if any.
std::string ReinstallAMachine(sim::Cluster& cluster) {
  StartAll(cluster, 3);
  GrantOf(cluster, 1, "job", "first", Seconds(300));
  const int machine = (cluster.Leader() + 1) % 3;
  cluster.ReplaceEtcdEndpoint(machine, Seconds(30));
  Reinstall(cluster, machine);
  cluster.RunFor(Seconds(10));
  return cluster.violation();
}

TEST(Deployment, AnEmptyEtcdBehindOneEndpointIsSkippedUntilItIsRepaired) {
  sim::Cluster cluster(41, 3);
  EXPECT_EQ(ReinstallAMachine(cluster), "");
  const auto count_skipped = [&](int node) {
    return std::ranges::count(cluster.member(node).Look().store, true,
                              &etcd::EndpointHealth::skipped);
  };
  for (int node = 0; node < 3; ++node) {
    EXPECT_EQ(cluster.member(node).WhyNotServing(), "");
    EXPECT_EQ(count_skipped(node), 1);
  }
  EXPECT_EQ(cluster.member(cluster.Leader()).epoch(), 1U);
  cluster.RunFor(Seconds(30));
  EXPECT_EQ(count_skipped(0), 0);
}

#ifdef HOLDFAST_PLANTED_BUGS
TEST(Deployment, ANodeThatTrustsItsFirstEndpointStartsASecondLog) {
  const PlantBug bug(Bug::kTrustsFirstEndpoint);
  sim::Cluster cluster(41, 3);
  EXPECT_NE(ReinstallAMachine(cluster).find("second log"), std::string::npos);
}
#endif

class StatusDenied : public testing::Test {
 protected:
  StatusDenied() {
    cluster_.etcd_denies_status = true;
    StartAll(cluster_, 3);
    cluster_.RunFor(Seconds(3));
  }
  void KillAll() {
    for (int node = 0; node < 3; ++node) {
      cluster_.Kill(node);
    }
  }
  bool SomebodyLeads() {
    return cluster_.RunUntil([&] { return cluster_.Leader() >= 0; }, Seconds(20));
  }

  sim::Cluster cluster_{42, 3};
};

TEST_F(StatusDenied, ANewNodeThatHasSeenALeaderCanTakeOver) {
  const int leader = cluster_.Leader();
  cluster_.Kill((leader + 1) % 3);
  Reinstall(cluster_, (leader + 2) % 3);
  cluster_.RunFor(Seconds(3));
  cluster_.Kill(leader);
  EXPECT_TRUE(SomebodyLeads());
}

TEST_F(StatusDenied, OnlyANodeThatRanUntilTheEndContinuesTheLog) {
  cluster_.Kill(0);
  cluster_.RunFor(Seconds(30));
  KillAll();
  cluster_.Start(0);
  Reinstall(cluster_, 1);
  EXPECT_FALSE(SomebodyLeads());
  cluster_.Start(2);
  EXPECT_TRUE(SomebodyLeads());
  cluster_.RunFor(Seconds(3));
  EXPECT_EQ(cluster_.member(0).WhyNotServing(), "");
  EXPECT_EQ(cluster_.member(1).WhyNotServing(), "");
}

TEST_F(StatusDenied, ASnapshotOfAnUncheckedLogIsNoReasonToTrustIt) {
  cluster_.Kill(0);
  cluster_.RunFor(Seconds(30));
  KillAll();
  cluster_.options.snapshot_bytes = 1000;
  for (int start = 0; start < 2; ++start) {
    cluster_.Start(0);
    EXPECT_FALSE(SomebodyLeads());
    EXPECT_GT(cluster_.member(0).Look().snapshot_index, 0U);
    cluster_.Kill(0);
  }
}

TEST_F(StatusDenied, AnEmptyNodeWaitsUntilAnOperatorConfirmsTheEndOfTheLog) {
  KillAll();
  Reinstall(cluster_, 0);
  EXPECT_FALSE(SomebodyLeads());
  const std::uint64_t entry = cluster_.member(0).Look().unconfirmed_entry.value_or(0);
  EXPECT_NE(cluster_.member(0).WhyNowhere().find("etcd.confirm_entry=" + std::to_string(entry)),
            std::string::npos);
  for (const std::uint64_t confirmed : {entry - 1, entry}) {
    cluster_.options.confirmed_entry = confirmed;
    cluster_.Kill(0);
    cluster_.Start(0);
    EXPECT_EQ(SomebodyLeads(), confirmed == entry);
  }
}

TEST(Deployment, AnEtcdThatDoesNotCompactIsReportedUntilItDoes) {
  sim::Cluster cluster(43, 1);
  StartAll(cluster, 1);
  for (int minute = 0; minute < 11; ++minute) {
    EXPECT_FALSE(cluster.member(0).Look().compaction.overdue);
    cluster.store_bytes += 62'500;
    cluster.RunFor(Seconds(59));
  }
  const CompactionStatus status = cluster.member(0).Look().compaction;
  EXPECT_TRUE(status.overdue);
  EXPECT_GT(status.time_left, std::chrono::days(14));
  cluster.store().Compact(cluster.store().revision());
  cluster.RunFor(Seconds(10));
  EXPECT_FALSE(cluster.member(0).Look().compaction.overdue);
}

TEST(Deployment, TheTicksOfAnIdleClusterAreTrimmedByWhatTheyTakeInEtcd) {
  sim::Cluster cluster(44, 3);
  cluster.options.snapshot_bytes = 50'000;
  cluster.options.entry_overhead_bytes = 500;
  StartAll(cluster, 3);
  cluster.RunFor(Seconds(60));
  EXPECT_GT(cluster.member(cluster.Leader()).Look().first_index, 1U);
}

}  // namespace
}  // namespace holdfast::engine
