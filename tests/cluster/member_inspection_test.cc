// What the nodes of a cluster tell an operator: why the leader changed, and who holds what.
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "tests/cluster/cluster_steps.h"

namespace holdfast::engine {
namespace {

Reply AskNode(sim::Cluster& cluster, int node, core::Query query) {
  std::optional<Reply> reply;
  cluster.Serve(node, std::move(query), [&](Reply&& any) { reply = std::move(any); });
  EXPECT_TRUE(cluster.RunUntil([&] { return reply.has_value(); }, Seconds(5)));
  return reply.has_value() ? std::move(*reply) : Reply{};
}

template <typename Kind>
Kind ViewOfNode(sim::Cluster& cluster, int node, core::Query query) {
  Reply reply = AskNode(cluster, node, std::move(query));
  return std::move(std::get<Kind>(std::get<core::View>(reply.answer)));
}

std::vector<std::string> CausesAt(sim::Cluster& cluster, int node) {
  std::vector<std::string> causes;
  for (const etcd::LeaderChange& change : cluster.member(node).Look().leader_changes) {
    causes.push_back(change.cause.name);
  }
  return causes;
}

core::SearchLocks SearchOfAll() {
  core::SearchLocks search;
  search.visibility.emplace();
  return search;
}

TEST(MemberInspection, EveryNodeKnowsWhyTheLeaderChangedEvenIfItWasDown) {
  sim::Cluster cluster(1, 3);
  StartAll(cluster, 3);
  const int first = cluster.Leader();
  cluster.Kill(first);
  GapAfter(cluster, first);
  cluster.RunFor(Seconds(1));

  const int second = cluster.Leader();
  const int standby = 3 - first - second;
  EXPECT_FALSE(ViewOfNode<core::StepDownView>(cluster, standby, core::StepDown{0, "ops", "here"})
                   .stepping_down);
  EXPECT_FALSE(ViewOfNode<core::StepDownView>(cluster, standby, core::StepDown{1, "ops", "stale"})
                   .stepping_down);
  EXPECT_TRUE(ViewOfNode<core::StepDownView>(cluster, standby, core::StepDown{2, "ops", "reboot"})
                  .stepping_down);
  GapAfter(cluster, second);
  cluster.member(standby).StepDown(StepDownFor::kGood);
  GapAfter(cluster, standby);
  cluster.Start(first);
  cluster.RunFor(Seconds(2));

  for (int node = 0; node < 3; ++node) {
    ASSERT_EQ(CausesAt(cluster, node),
              (std::vector<std::string>{"SHUTDOWN", "STEP_DOWN", "LEADER_SILENT", "FIRST_LEADER"}));
    const etcd::LeaderChange change = cluster.member(node).Look().leader_changes[1];
    EXPECT_EQ(change.epoch, 3U);
    EXPECT_EQ(change.from, cluster.member(second).Look().name);
    EXPECT_EQ(change.to, cluster.member(standby).Look().name);
    EXPECT_EQ(change.cause.principal + ": " + change.cause.reason, "ops: reboot");
  }
  EXPECT_EQ(cluster.violation(), "");
}

// With some seeds, the standby learns of the hand-over from etcd before the leader has responded.
TEST(MemberInspection, AStepDownThroughAStandbyIsConfirmedInAnyOrderOfMessages) {
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    SCOPED_TRACE(seed);
    sim::Cluster cluster(seed, 3);
    StartAll(cluster, 3);
    cluster.RunFor(Seconds(1));  // The standbys must know the leader.
    const int leader = cluster.Leader();
    const core::StepDown request{cluster.member(leader).epoch(), "ops", ""};
    const Reply reply = AskNode(cluster, (leader + 1) % 3, request);
    GapAfter(cluster, leader);
    ASSERT_EQ(CausesAt(cluster, cluster.Leader()).front(), "STEP_DOWN");
    const auto* view = std::get_if<core::View>(&reply.answer);
    ASSERT_NE(view, nullptr) << std::get<Error>(reply.answer).message;
    EXPECT_TRUE(std::get<core::StepDownView>(*view).stepping_down);
  }
}

TEST(MemberInspection, TheHistoryOfLeadersIsBounded) {
  etcd::EpochRecord record;
  record.node = "a";
  record.vacant = true;  // An older release has handed over, and recorded no cause.
  for (record.epoch = 1; record.epoch <= 40; ++record.epoch) {
    record.changes = etcd::ChangesAfterTakeover(record, "b", {});
  }
  ASSERT_EQ(record.changes.size(), etcd::kLeaderChangesKept);
  EXPECT_EQ(record.changes.front().epoch, 41U);
  EXPECT_EQ(record.changes.front().cause.name, "HAND_OVER");
}

TEST(MemberInspection, ASearchNeedsNeitherALeaderNorEtcd) {
  sim::Cluster cluster(2, 2);
  StartAll(cluster, 2);
  GrantOf(cluster, 1, "a", "r1");
  cluster.RunFor(Seconds(1));
  const int standby = 1 - cluster.Leader();
  cluster.StopEtcd(Seconds(60));
  cluster.Kill(1 - standby);
  cluster.RunFor(Seconds(5));
  ASSERT_EQ(cluster.Leader(), -1);
  EXPECT_EQ(ViewOfNode<core::PageView<core::LockRow>>(cluster, standby, SearchOfAll()).rows.size(),
            1U);
}

TEST(MemberInspection, ANodeThatHasNotReadTheLogDoesNotClaimThatNothingIsHeld) {
  sim::Cluster cluster(3, 1);
  StartAll(cluster, 1);
  GrantOf(cluster, 1, "a", "r1");
  cluster.Kill(0);
  cluster.StopEtcd(Seconds(60));
  cluster.Start(0);
  EXPECT_EQ(ErrorOf(AskNode(cluster, 0, SearchOfAll())), ErrorCode::kUnavailable);
}

}  // namespace
}  // namespace holdfast::engine
