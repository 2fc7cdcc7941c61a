// Tests each way in which the log under the nodes can be rolled back, and which nodes notice. See
// "When the log goes back" in docs/reference/faults.md.
#include <string>

#include <gtest/gtest.h>

#include "service/replication/member.h"
#include "tools/sim/cluster.h"

namespace holdfast::engine {
namespace {

using sim::AcquireOf;

constexpr int kNodeCount = 3;

class WentBack : public testing::Test {
 protected:
  WentBack() { StartAll(); }

  void StartAll() {
    for (int node = 0; node < kNodeCount; ++node) {
      if (!cluster_.IsUp(node)) {
        cluster_.Start(node);
      }
    }
    cluster_.RunFor(Seconds(3));
  }
  void KillAll() {
    for (int node = 0; node < kNodeCount; ++node) {
      cluster_.Kill(node);
    }
  }
  void GrantSome(int count) {
    for (int i = 0; i < count; ++i) {
      ++tag_;
      EXPECT_TRUE(cluster_.Propose(
          tag_, AcquireOf("a" + std::to_string(tag_), "r" + std::to_string(tag_), Seconds(300))));
      cluster_.RunFor(Millis(20));
    }
  }

  // Expects that no node serves the log, and that each node reports the reason.
  void ExpectRefused(const std::string& why) {
    ASSERT_FALSE(why.empty()) << "every message contains the empty string";
    cluster_.RunFor(Seconds(10));
    EXPECT_EQ(cluster_.Leader(), -1);
    EXPECT_TRUE(cluster_.LogIsStopped());
    for (int node = 0; node < kNodeCount; ++node) {
      ASSERT_EQ(cluster_.member(node).role(), Role::kFailed) << node;
      EXPECT_NE(cluster_.member(node).error().message.find(why), std::string::npos)
          << cluster_.member(node).error().message;
    }
    EXPECT_EQ(cluster_.violation(), "");
  }

  sim::Cluster cluster_{31, kNodeCount};
  std::uint64_t tag_ = 0;
};

TEST_F(WentBack, ARestoredEtcdIsRefusedByNodesThatSawMore) {
  GrantSome(5);
  const journal::etcd::FakeEtcd then = cluster_.store();
  GrantSome(5);
  KillAll();
  cluster_.PutEtcdBack(then, false);
  StartAll();
  ExpectRefused("this node has seen");
}

TEST_F(WentBack, ARestoredEtcdIsRefusedByNodesThatKnowNothing) {
  GrantSome(5);
  cluster_.RunFor(Seconds(300));
  const journal::etcd::FakeEtcd then = cluster_.store();
  ASSERT_GT(then.revision(), 1500);
  GrantSome(5);
  KillAll();
  for (int node = 0; node < kNodeCount; ++node) {
    cluster_.LoseDisk(node);
  }
  cluster_.PutEtcdBack(then, false);
  StartAll();
  ExpectRefused("restored from a backup");
}

TEST_F(WentBack, OlderFilesInEtcdsPlaceAreRefusedWhileNodesRun) {
  const journal::etcd::FakeEtcd then = cluster_.store();
  GrantSome(5);
  const int leader = cluster_.Leader();
  ASSERT_GE(leader, 0);
  cluster_.PutEtcdBack(then, true);
  // The standbys miss their last entry, and the leader sees a lower revision at its next write.
  ExpectRefused("went back");
  const std::string& message = cluster_.member(leader).error().message;
  EXPECT_NE(message.find("etcd went back from revision"), std::string::npos) << message;
}

TEST_F(WentBack, OneNodeThatKnowsStopsAllOthers) {
  const journal::etcd::FakeEtcd then = cluster_.store();
  GrantSome(5);
  KillAll();
  cluster_.PutEtcdBack(then, true);
  cluster_.Start(0);
  ASSERT_TRUE(cluster_.RunUntil([&] { return cluster_.LogIsStopped(); }, Seconds(5)));
  cluster_.LoseDisk(1);
  cluster_.LoseDisk(2);
  StartAll();
  ExpectRefused("this node has seen");
}

TEST_F(WentBack, ADeletedLogIsNotBegunAnewByANewNode) {
  GrantSome(5);
  const std::string all = "/t/";
  cluster_.store().Run({{}, {journal::etcd::Delete{all, journal::etcd::PrefixEnd(all)}}, {}});
  cluster_.RunFor(Seconds(3));
  cluster_.Kill(2);
  cluster_.LoseDisk(2);
  cluster_.Start(2);
  ExpectRefused("gone from etcd");
}

TEST_F(WentBack, ADirectoryThatWentBackFollowsTheLog) {
  const storage::SimulatedFileSystem then(cluster_.disk(1));
  GrantSome(5);
  cluster_.Kill(1);
  cluster_.PutDiskBack(1, then);
  StartAll();
  GrantSome(1);
  EXPECT_EQ(cluster_.WhyBehind(1), "");
  EXPECT_EQ(cluster_.violation(), "");
}

}  // namespace
}  // namespace holdfast::engine
