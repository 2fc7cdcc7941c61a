// `holdfast recover --etcd`: a new log after the loss of every disk, or of etcd.
#include "service/replication/cluster_recovery.h"

#include <functional>
#include <utility>

#include <gtest/gtest.h>

#include "common/storage/testing/simulated_file_system.h"
#include "service/replication/etcd_layout.h"
#include "service/replication/node_directory.h"
#include "tools/sim/cluster.h"
#include "tools/sim/node.h"

namespace holdfast::engine {
namespace {

using sim::AcquireOf;

constexpr int kNodes = 2;

class ClusterRecoveryTest : public testing::Test {
 protected:
  ClusterRecoveryTest() {
    cluster_.options.snapshot_bytes = 2000;
    options_.prefix = "/t";
  }

  // A log that is trimmed, with tokens out.
  void RunAndStop() {
    StartAll();
    for (std::uint64_t i = 1; i < 200; ++i) {
      cluster_.Propose(i, AcquireOf("a" + std::to_string(i), "r", Seconds(300)));
      cluster_.RunFor(Millis(200));
    }
    ASSERT_TRUE(cluster_.RunUntil(
        [&] { return cluster_.member(cluster_.Leader()).Look().first_index > 50; }, Seconds(60)));
    token_ = cluster_.member(cluster_.Leader()).machine().last_token();
    held_ = HoldsAt(cluster_.Leader());
    for (int i = 0; i < kNodes; ++i) {
      cluster_.Kill(i);
    }
  }

  std::uint64_t HoldsAt(int node) {
    const core::Machine& machine = cluster_.member(node).machine();
    return std::get<core::CountsView>(machine.Answer(core::GetCounts{}, machine.now())).holds;
  }

  void StartAll() {
    for (int i = 0; i < kNodes; ++i) {
      cluster_.Start(i);
    }
    ASSERT_TRUE(cluster_.RunUntil([&] { return cluster_.Leader() >= 0; }, Seconds(5)));
  }

  Result<ClusterRecoveryReport> Recover() { return Recover(files_); }
  Result<ClusterRecoveryReport> Recover(storage::FileSystem& files) {
    options_.spare_entries = cluster_.store().spare_entries();
    return RecoverCluster(
        files, clock_,
        [&](const etcd::Txn& txn) {
          const auto* put = txn.then.empty() ? nullptr : std::get_if<etcd::Put>(&txn.then.front());
          if (put != nullptr && put->key == etcd::Layout("/t").Epoch() && before_fence_) {
            std::exchange(before_fence_, {})();
          }
          return etcd::Answer(cluster_.store().Run(txn));
        },
        [&](Duration duration) { cluster_.RunFor(duration); }, options_);
  }

  void StartAnew() {
    cluster_.BeginAnotherLog(kept_ < 0);
    for (int i = 0; i < kNodes; ++i) {
      if (i != kept_) {
        cluster_.LoseDisk(i);
      }
    }
    StartAll();
  }

  // At the leader; nothing: it is refused.
  std::optional<core::Granted> Acquire(std::uint64_t tag, const std::string& resource) {
    EXPECT_TRUE(cluster_.Propose(tag, AcquireOf(resource, "n" + std::to_string(tag))));
    std::optional<Reply> reply;
    EXPECT_TRUE(cluster_.RunUntil(
        [&] {
          reply = cluster_.TakeReply(tag);
          return reply.has_value();
        },
        Seconds(5)));
    const auto* outcome = reply ? std::get_if<core::Outcome>(&reply->answer) : nullptr;
    const auto* granted = outcome ? std::get_if<core::Granted>(outcome) : nullptr;
    return granted != nullptr ? std::optional(*granted) : std::nullopt;
  }

  void ExpectBlockedThenGrantedAbove(std::uint64_t floor) {
    EXPECT_FALSE(Acquire(10'001, "x").has_value());
    cluster_.RunFor(options_.block + Seconds(700));
    const std::optional<core::Granted> granted = Acquire(10'002, "x");
    ASSERT_TRUE(granted.has_value());
    EXPECT_GT(granted->token, floor);
    EXPECT_EQ(cluster_.violation(), "");
  }

  etcd::EpochRecord StoredEpoch() {
    const etcd::KeyValue& pair = cluster_.store().pairs().at(etcd::Layout("/t").Epoch());
    return *etcd::DecodeRecord<etcd::EpochRecord>(pair);
  }

  // Begins a new log whose epoch record is as the released `migrate` could leave it.
  void RecoverWithSpareEntries(std::int64_t number, const std::string& node) {
    RunAndStop();
    options_.block = Seconds(400);
    ASSERT_TRUE(Recover().ok());
    etcd::EpochRecord epoch = StoredEpoch();
    epoch.spare_entries = number;
    epoch.node = node;
    etcd::Txn txn;
    txn.then = {etcd::Put{etcd::Layout("/t").Epoch(), etcd::EncodeRecord(epoch)}};
    ASSERT_TRUE(cluster_.store().Run(txn).succeeded);
  }

  sim::Cluster cluster_{1, kNodes};
  storage::SimulatedFileSystem files_;
  SystemClock clock_;
  ClusterRecoveryOptions options_;
  std::function<void()> before_fence_;  // what a node that still runs does at the last moment
  std::uint64_t token_ = 0;
  std::uint64_t held_ = 0;
  int kept_ = -1;  // a node whose disk is left
};

TEST_F(ClusterRecoveryTest, WithEveryDiskLostTokensGoOnAboveTheFloorThatEtcdKept) {
  RunAndStop();
  options_.block = Seconds(400);
  const Result<ClusterRecoveryReport> report = Recover();
  ASSERT_TRUE(report.ok()) << report.error().message;
  EXPECT_EQ(report->state_index, 0U);
  EXPECT_GT(report->token_floor, token_);
  StartAnew();
  ExpectBlockedThenGrantedAbove(token_);
}

TEST_F(ClusterRecoveryTest, TokensOfTheLastMomentCountToo) {
  RunAndStop();
  options_.block = Seconds(400);
  const std::uint64_t late = std::uint64_t{1} << 52U;
  before_fence_ = [&] {
    cluster_.store().Run(
        {{},
         {etcd::Put{etcd::Layout("/t").Floor(), etcd::EncodeRecord(etcd::FloorRecord{late})}},
         {}});
  };
  const Result<ClusterRecoveryReport> report = Recover();
  ASSERT_TRUE(report.ok()) << report.error().message;
  EXPECT_GE(report->token_floor, late);
}

TEST_F(ClusterRecoveryTest, LostPoliciesCountAsTheLongestOnes) {
  RunAndStop();
  const Result<ClusterRecoveryReport> report = Recover();
  ASSERT_TRUE(report.ok()) << report.error().message;
  EXPECT_GE(report->block, core::Policy{}.redis_ttl_max);
}

TEST_F(ClusterRecoveryTest, TheStateOfANodeThatIsLeftGoesOn) {
  RunAndStop();
  kept_ = 1;
  options_.directory = sim::kDataDirectory;
  journal::SnapshotStore store(cluster_.disk(kept_), sim::kDataDirectory);
  const std::uint64_t left = store.LoadNewest()->header.index;
  ASSERT_GT(left, 0U);
  const Result<ClusterRecoveryReport> report = Recover(cluster_.disk(kept_));
  ASSERT_TRUE(report.ok()) << report.error().message;
  EXPECT_GT(report->state_index, left) << "the log behind the snapshot is read too";
  EXPECT_EQ(report->entries_dropped, 0U);
  EXPECT_FALSE(report->is_cut_short);
  EXPECT_EQ((*NodeDirectory::Open(cluster_.disk(kept_), sim::kDataDirectory))->log_id(),
            report->log_id);
  StartAnew();
  EXPECT_EQ(HoldsAt(kept_), held_);
  ExpectBlockedThenGrantedAbove(token_);
}

TEST_F(ClusterRecoveryTest, ItReportsWhatThePolicyAllowsAndCanBlockForThatLong) {
  RunAndStop();
  options_.directory = sim::kDataDirectory;
  const Duration allowed = core::Policy{}.redis_ttl_max;
  const ClusterRecoveryReport first = Recover(cluster_.disk(1)).value();
  EXPECT_LT(first.block, allowed);
  ASSERT_FALSE(first.decision.value().short_blocks.empty());
  EXPECT_EQ(first.decision.value().short_blocks[0].name, "default");
  EXPECT_EQ(first.decision.value().short_blocks[0].allowed, allowed);
  options_.block_for_policy = true;
  const ClusterRecoveryReport second = Recover(cluster_.disk(1)).value();
  EXPECT_GE(second.block, allowed);
  EXPECT_TRUE(second.decision.value().short_blocks.empty());
}

TEST_F(ClusterRecoveryTest, ABackupEndsAlthoughTheLogGrowsFasterThanItIsRead) {
  cluster_.options.snapshot_bytes = std::uint64_t{1} << 30U;
  StartAll();
  cluster_.RunFor(Seconds(30));
  const std::uint64_t acknowledged = cluster_.member(cluster_.Leader()).machine().index();
  int calls = 0;
  const auto call = [&](const etcd::Txn& txn) {
    etcd::Answer answer(cluster_.store().Run(txn));
    cluster_.RunFor(++calls < 20 ? kSlotsPerList * Millis(250) : Duration{});
    return answer;
  };
  ASSERT_TRUE(files_.CreateDirectory("backups").ok());
  const auto made = BackupCluster(files_, "/t", sim::kDataDirectory, call, "backups/b");
  ASSERT_TRUE(made.ok()) << made.error().message;
  EXPECT_GE(StateOfBackup(files_, "backups/b")->machine->index(), acknowledged);
  EXPECT_LT(calls, 6);
}

TEST_F(ClusterRecoveryTest, ADirectoryThatEndsBeforeTheLogBeginsIsNotTakenSilently) {
  RunAndStop();
  kept_ = 1;
  options_.directory = sim::kDataDirectory;
  ASSERT_TRUE(journal::SnapshotStore(cluster_.disk(kept_), sim::kDataDirectory).Retain(0).ok());
  const Result<ClusterRecoveryReport> refused = Recover(cluster_.disk(kept_));
  ASSERT_FALSE(refused.ok());
  EXPECT_EQ(refused.error().field, "accept_damage");
  options_.accept_damage = true;
  options_.block = Seconds(400);
  const Result<ClusterRecoveryReport> report = Recover(cluster_.disk(kept_));
  ASSERT_TRUE(report.ok()) << report.error().message;
  EXPECT_EQ(report->state_index, 0U);
  EXPECT_GE(report->token_floor, token_);
}

TEST_F(ClusterRecoveryTest, ARestoredEtcdContinuesAboveTheClock) {
  StartAll();
  ASSERT_TRUE(Acquire(1, "a").has_value());
  for (int i = 0; i < kNodes; ++i) {
    cluster_.Kill(i);
  }
  cluster_.store().SetClusterId(99);
  const core::Token before = core::TokenOfClock(clock_.Wall());
  const Result<ClusterRecoveryReport> report = Recover();
  ASSERT_TRUE(report.ok()) << report.error().message;
  EXPECT_GT(report->state_index, 0U) << "the log is there from its beginning";
  StartAnew();
  EXPECT_EQ(HoldsAt(cluster_.Leader()), 1U);
  ExpectBlockedThenGrantedAbove(before);
}

TEST_F(ClusterRecoveryTest, ADamagedEntryEndsTheLogThere) {
  StartAll();
  cluster_.RunFor(Seconds(2));
  for (int i = 0; i < kNodes; ++i) {
    cluster_.Kill(i);
  }
  const etcd::Layout layout("/t");
  etcd::Txn txn;
  txn.then = {etcd::Put{layout.Slot(3), "damaged"}};
  cluster_.store().Run(txn);
  const Result<ClusterRecoveryReport> report = Recover();
  ASSERT_TRUE(report.ok()) << report.error().message;
  EXPECT_EQ(report->state_index, 2U);
  EXPECT_GT(report->entries_dropped, 5U);
  EXPECT_TRUE(report->is_cut_short);
  StartAnew();
  EXPECT_EQ(cluster_.violation(), "");
}

TEST_F(ClusterRecoveryTest, WhileANodeRunsItIsRefused) {
  StartAll();
  cluster_.RunFor(Seconds(3));
  const Result<ClusterRecoveryReport> report = Recover();
  ASSERT_FALSE(report.ok());
  EXPECT_EQ(report.error().code, ErrorCode::kBusy);
  cluster_.RunFor(Seconds(1));
  EXPECT_EQ(cluster_.member(cluster_.Leader()).Look().epoch, 1U) << "nothing was done";
}

TEST_F(ClusterRecoveryTest, WhatIsLeftOfAnAttemptThatBrokeOffIsFinishedByTheNext) {
  RunAndStop();
  options_.block = Seconds(400);
  // Broken off after each of its transactions in turn.
  for (int done = 0;; ++done) {
    ASSERT_LT(done, 100);
    int left = done;
    options_.spare_entries = cluster_.store().spare_entries();
    const Result<ClusterRecoveryReport> report = RecoverCluster(
        files_, clock_,
        [&](const etcd::Txn& txn) {
          if (left-- <= 0) {
            return etcd::Answer(etcd::Failure{etcd::Certainty::kFatal,
                                              Error{ErrorCode::kUnavailable, "gone", {}, {}}});
          }
          return etcd::Answer(cluster_.store().Run(txn));
        },
        [&](Duration duration) { cluster_.RunFor(duration); }, options_);
    if (report.ok()) {
      EXPECT_GT(done, 5);
      break;
    }
  }
  StartAnew();
  ExpectBlockedThenGrantedAbove(token_);
}

TEST_F(ClusterRecoveryTest, AMigrationClaimsNothingAboutTheHistoryOfEtcd) {
  SavedState source;
  source.machine = std::make_unique<core::Machine>();
  source.current = true;
  source.log_id = RandomId();
  options_.source = &source;
  options_.block = Seconds(1);
  const Result<ClusterRecoveryReport> report = Recover();
  ASSERT_TRUE(report.ok()) << report.error().message;
  EXPECT_EQ(StoredEpoch().spare_entries, etcd::kNoSpareEntries);
}

constexpr std::int64_t kStackAddress = 140'723'667'925'059;

TEST_F(ClusterRecoveryTest, StartsWithAnAddressThatTheReleasedMigrateLeft) {
  RecoverWithSpareEntries(kStackAddress, etcd::kRecoveryNode);
  StartAnew();
  ExpectBlockedThenGrantedAbove(token_);
  EXPECT_LE(StoredEpoch().spare_entries, cluster_.store().spare_entries());
}

TEST_F(ClusterRecoveryTest, StartsWithAPlausibleNumberThatTheReleasedMigrateLeft) {
  RecoverWithSpareEntries(1'000'000, etcd::kRecoveryNode);
  StartAnew();
  ExpectBlockedThenGrantedAbove(token_);
  EXPECT_LE(StoredEpoch().spare_entries, cluster_.store().spare_entries());
}

TEST_F(ClusterRecoveryTest, StartsWithAnAddressThatAReleasedLeaderCopied) {
  RecoverWithSpareEntries(kStackAddress, "n0");
  StartAnew();
  ExpectBlockedThenGrantedAbove(token_);
}

TEST_F(ClusterRecoveryTest, ARestoreOfEtcdRightAfterARecoveryIsStillNoticed) {
  RecoverWithSpareEntries(1, etcd::kRecoveryNode);
  cluster_.store().BeginOwnLogAnew();
  cluster_.BeginAnotherLog(true);
  cluster_.LoseDisk(0);
  cluster_.Start(0);
  ASSERT_TRUE(cluster_.RunUntil([&] { return cluster_.LogIsStopped(); }, Seconds(10)));
  EXPECT_NE(cluster_.member(0).error().message.find("restored from a backup"), std::string::npos);
}

}  // namespace
}  // namespace holdfast::engine
