// Tests when a cluster rises to the newest feature level, and how it treats nodes that are too old.
#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>

#include <gtest/gtest.h>

#include "service/replication/member.h"
#include "tests/cluster/cluster_steps.h"
#include "tools/sim/cluster.h"

namespace holdfast::engine {
namespace {

class Upgrade : public testing::Test {
 protected:
  static constexpr int kNodes = 3;

  void TearDown() override { EXPECT_EQ(cluster_.violation(), ""); }

  void StartPreviousRelease() {
    cluster_.options.feature_level_max = core::kFeatureLevelMin;
    StartAll(cluster_, kNodes);
    cluster_.RunFor(Seconds(3));
  }
  void Restart(int node, std::uint32_t level) {
    cluster_.Kill(node);
    cluster_.SetFeatureLevelMax(node, level);
    cluster_.Start(node);
    cluster_.RunFor(Seconds(6));
  }
  // Returns the level of the log after all nodes have had time to notice a change.
  std::uint32_t SettledLevel() {
    cluster_.RunFor(Seconds(15));
    return cluster_.member(cluster_.Leader()).machine().feature_level();
  }
  // Writes the record of a node of release 0.3.0, as that node does while it runs.
  void BeatAsOldNode() {
    etcd::NodeRecord record;
    record.feature_level_max = core::kFeatureLevelMin - 1;
    record.beat = ++old_beats_;
    etcd::Txn txn;
    txn.then = {
        etcd::Put{etcd::Layout(cluster_.options.prefix).Node("old"), etcd::EncodeRecord(record)}};
    cluster_.store().Run(txn);
  }
  void RunBesideOldNode(int seconds) {
    for (int second = 0; second < seconds; ++second) {
      BeatAsOldNode();
      cluster_.RunFor(Seconds(1));
    }
  }

  sim::Cluster cluster_{21, kNodes};
  std::uint64_t old_beats_ = 0;
};

TEST_F(Upgrade, ANewLogStartsAtTheNewestLevelWithoutABackup) {
  cluster_.options.upgrade_backup = [] { return UpgradeBackup::kMissing; };
  StartAll(cluster_, kNodes);
  GrantOf(cluster_, 1, "a", "r1");
  EXPECT_EQ(cluster_.member(cluster_.Leader()).machine().feature_level(), core::kFeatureLevelMax);
}

TEST_F(Upgrade, TheLogRisesAfterTheLastNodeAndKeepsItsLeases) {
  StartPreviousRelease();
  const core::Granted held = GrantOf(cluster_, 1, "a", "r1", Seconds(300));
  for (int node = 0; node < kNodes; ++node) {
    EXPECT_EQ(SettledLevel(), core::kFeatureLevelMin);
    Restart(node, core::kFeatureLevelMax);
  }
  EXPECT_EQ(SettledLevel(), core::kFeatureLevelMax);
  EXPECT_EQ(GrantOf(cluster_, 2, "a", "r1", Seconds(300)).lease_id, held.lease_id);

  const int put_back = (cluster_.Leader() + 1) % kNodes;
  Restart(put_back, core::kFeatureLevelMin);
  EXPECT_EQ(cluster_.member(put_back).role(), Role::kFailed);
  EXPECT_EQ(cluster_.member(put_back).error().code, ErrorCode::kUnsupported);
  GrantOf(cluster_, 3, "b", "r2");
}

TEST_F(Upgrade, ANodeThatIsDownHoldsTheRiseBackUntilItIsRemoved) {
  StartPreviousRelease();
  const std::string down = cluster_.member(2).Look().name;
  cluster_.Kill(2);
  Restart(0, core::kFeatureLevelMax);
  Restart(1, core::kFeatureLevelMax);
  EXPECT_EQ(SettledLevel(), core::kFeatureLevelMin);
  cluster_.member(cluster_.Leader()).RemoveNode(down);
  EXPECT_EQ(SettledLevel(), core::kFeatureLevelMax);
}

TEST_F(Upgrade, TheRiseWaitsForTheBackupOfAStandbyButServingDoesNot) {
  StartPreviousRelease();
  Restart(0, core::kFeatureLevelMax);
  Restart(1, core::kFeatureLevelMax);
  const auto backup = std::make_shared<UpgradeBackup>(UpgradeBackup::kMissing);
  cluster_.options.upgrade_backup = [backup] { return *backup; };
  Restart(2, core::kFeatureLevelMax);
  EXPECT_EQ(SettledLevel(), core::kFeatureLevelMin);
  GrantOf(cluster_, 1, "a", "r1");
  *backup = UpgradeBackup::kTaken;
  EXPECT_EQ(SettledLevel(), core::kFeatureLevelMax);
}

TEST_F(Upgrade, AStandbyDoesNotForwardWhatThePreviousReleaseCannotDecode) {
  StartPreviousRelease();
  const int standby = (cluster_.Leader() + 1) % kNodes;
  Restart(standby, core::kFeatureLevelMax);
  std::optional<Reply> reply;
  cluster_.Serve(standby,
                 core::Command{"p", "", core::SetFeatureLevel{.level = 1, .periods_since = 1}},
                 [&reply](Reply&& any) { reply = std::move(any); });
  cluster_.RunFor(Seconds(1));
  EXPECT_TRUE(std::get<Error>(reply.value().answer).message.starts_with("the leader runs"));
}

TEST_F(Upgrade, ANodeDoesNotLeadWhileOneThatIsTooOldRuns) {
  BeatAsOldNode();
  cluster_.Start(0);
  RunBesideOldNode(20);
  EXPECT_EQ(cluster_.Leader(), -1);
  EXPECT_EQ(cluster_.member(0).role(), Role::kStandby);
  EXPECT_TRUE(
      cluster_.member(0).WhyNotServing().contains("node old runs a release older than 0.4.0"));
  // It stops, but stays registered.
  EXPECT_EQ(SettledLevel(), core::kFeatureLevelMin);
}

TEST_F(Upgrade, ANodeThatIsTooOldDoesNotStopALogThatHasRisen) {
  StartAll(cluster_, kNodes);
  RunBesideOldNode(5);
  cluster_.Kill(cluster_.Leader());
  RunBesideOldNode(5);
  ASSERT_GE(cluster_.Leader(), 0);
  GrantOf(cluster_, 1, "a", "r1");
}

}  // namespace
}  // namespace holdfast::engine
