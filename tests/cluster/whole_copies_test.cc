// Every machine of an old cluster is a whole copy, and one damaged disk harms only its machine.
#include <gtest/gtest.h>

#include "tests/cluster/cluster_steps.h"
#include "tools/sim/copy_checker.h"

namespace holdfast::engine {
namespace {

class WholeCopiesTest : public testing::Test {
 protected:
  WholeCopiesTest() {
    cluster_.options.snapshot_bytes = 1000;
    cluster_.options.alive_for = Seconds(4);
    cluster_.options.has_own_etcd = true;
  }
  void TearDown() override { EXPECT_EQ(cluster_.violation(), ""); }

  void StartOld(int nodes) {
    StartAll(cluster_, nodes);
    leader_ = cluster_.Leader();
    standby_ = (leader_ + 1) % nodes;
    GrantOf(cluster_, 1, "old", "r", Seconds(300));
    ASSERT_TRUE(Trims());
  }
  bool Eventually(const std::function<bool()>& condition) {
    for (int second = 0; second < 120 && !condition(); ++second) {
      cluster_.RunFor(Seconds(1));
    }
    return condition();
  }
  // Whether all entries so far are trimmed in time.
  bool Trims() {
    return Eventually([&, end = cluster_.applied()] { return At(leader_).first_index > end + 1; });
  }
  MemberStatus At(int node) { return cluster_.member(node).Look(); }
  PeerState Seen(int node, int by) { return At(by).peers.at(static_cast<std::size_t>(node)); }

  sim::Cluster cluster_{81, 5};
  const etcd::Layout layout_{"/t"};
  int leader_ = 0;
  int standby_ = 0;
};

TEST_F(WholeCopiesTest, EveryDiskRebuildsTheStateAllTheTime) {
  StartOld(3);
  for (int step = 0; step < 90; ++step) {
    cluster_.RunFor(Millis(300));
    ASSERT_TRUE(sim::RebuildsState(cluster_, step % 3)) << step;
    ASSERT_FALSE(Seen(leader_, standby_).is_behind) << step;
  }
  EXPECT_GT(cluster_.counts()["snapshot copied"], 1U);
}

TEST_F(WholeCopiesTest, ThreeOfFiveServeWithoutTheTwoThatRanLast) {
  StartOld(5);
  for (const int other : {2, 3, 4}) {
    cluster_.CutPower((leader_ + other) % 5);
  }
  EXPECT_FALSE(Trims());
  cluster_.CutPower(leader_);
  cluster_.CutPower(standby_);
  for (const int other : {2, 3, 4}) {
    cluster_.Start((leader_ + other) % 5);
  }
  EXPECT_TRUE(Eventually([&] { return cluster_.Serves(); }));
}

TEST_F(WholeCopiesTest, ALeaderThatReachesNoStandbySavesItsOwnState) {
  StartOld(3);
  cluster_.CutPeers(leader_, Seconds(1000));
  EXPECT_TRUE(Trims());
  EXPECT_TRUE(sim::RebuildsState(cluster_, leader_));
}

TEST_F(WholeCopiesTest, ANodeWithAFullDiskIsLeftBehindSaysSoAndCatchesUp) {
  cluster_.options.log_bytes_max = 4000;
  StartOld(3);
  for (const int node : {standby_, leader_}) {
    cluster_.disk(node).SetBytesLeft(0);
    ASSERT_TRUE(Eventually([&] { return Seen(node, node).is_behind; }));
    EXPECT_TRUE(Eventually([&] { return Seen(node, (node + 1) % 3).is_behind; }));
    cluster_.disk(node).SetBytesLeft(std::nullopt);
    ASSERT_TRUE(Eventually([&] { return !Seen(node, node).is_behind; }));
    EXPECT_TRUE(sim::RebuildsState(cluster_, node));
  }
}

TEST_F(WholeCopiesTest, ADamagedOrLostEntryIsReadFromAnotherMemberWhichAllNodesName) {
  cluster_.options.snapshot_bytes = 1 << 20;
  StartAll(cluster_, 3);
  GrantOf(cluster_, 1, "old", "r");
  cluster_.RunFor(Seconds(2));
  cluster_.DamageEtcdValue(0, layout_.Slot(3));
  cluster_.DamageEtcdValue(0, layout_.Trim());
  cluster_.DamageEtcdValue(1, layout_.Slot(1), /*is_lost=*/true);
  ASSERT_TRUE(Eventually([&] { return At(2).damaged_members.size() == 2; })) << "nobody reads them";
  for (int node = 0; node < 3; ++node) {
    cluster_.Kill(node);
    cluster_.Start(node);
  }
  for (int node = 0; node < 3; ++node) {
    EXPECT_TRUE(Eventually([&] { return cluster_.Serves() && cluster_.WhyBehind(node).empty(); }));
    EXPECT_EQ(At(node).damaged_members.size(), 2U);
  }
  cluster_.ReplaceEtcdMember(0);
  ASSERT_TRUE(Eventually([&] { return At(2).damaged_members.size() == 1; }));
  EXPECT_EQ(At(2).damaged_members[0].endpoint, "etcd1");
}

}  // namespace
}  // namespace holdfast::engine
