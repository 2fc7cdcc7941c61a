// The transactions of a LogTrimmer, against an etcd in memory.
#include "service/replication/log_trimmer.h"

#include <gtest/gtest.h>

#include "common/base/planted.h"
#include "service/replication/testing/fake_etcd.h"

namespace holdfast::engine {

namespace etcd = journal::etcd;

namespace {

class LogTrimmerTest : public testing::Test {
 protected:
  static constexpr std::uint64_t kLast = 400;

  LogTrimmerTest() {
    for (journal::Entry entry; ++entry.index <= kLast;) {
      Put(layout_.Slot(entry.index), etcd::EncodeEntry(entry));
    }
    for (const char* name : {"a", "b", "c"}) {
      Put(layout_.Node(name), "");
      PeerState& node = survey_.nodes.emplace_back();
      node.name = name;
      node.alive = true;
      node.record.snapshot_index = 300;
    }
    Put(layout_.Trim(), etcd::EncodeRecord(etcd::TrimRecord{}));
    EXPECT_TRUE(trimmer_.Adopt(store_.pairs().at(layout_.Trim()), kLast).ok());
    Put(layout_.Epoch(), "");
    trimmer_.BeginLeading({layout_.Epoch(), etcd::Guard::Of::kModified, store_.revision()});
    survey_.revision = store_.revision();
  }

  void Put(const std::string& key, const std::string& value) {
    store_.Run({{}, {etcd::Put{key, value}}, {}});
  }
  void Send(LogTrimmer::Request request) {
    while (request.has_value()) {
      request = trimmer_.OnResult(store_.Run(*request), kLast, now_).value();
    }
  }
  std::uint64_t Trim() {
    Send(trimmer_.Plan(survey_, kLast, now_));
    return trimmer_.first_index();
  }
  std::uint64_t OldestEntry() const {
    return layout_.IndexOfSlot(store_.pairs().lower_bound(layout_.Slots())->first).value();
  }

  const etcd::Layout layout_{"/t"};
  etcd::FakeEtcd store_;
  LogTrimmer trimmer_{layout_, {.log_bytes_max = 1000, .call_timeout = Seconds(2)}};
  LogTrimmer::Survey survey_;
  BootTime now_{Seconds(1)};
};

TEST_F(LogTrimmerTest, DeletesInStepsAndRepeatsOneThatWasLost) {
  EXPECT_EQ(Trim(), 301U);
  EXPECT_EQ(OldestEntry(), 129U);
  ASSERT_TRUE(trimmer_.TakeDeletion(now_).has_value());
  EXPECT_FALSE(trimmer_.TakeDeletion(now_).has_value());
  while (trimmer_.NextWake() != BootTime::max()) {
    now_ = trimmer_.NextWake();
    Send(trimmer_.TakeDeletion(now_));
  }
  EXPECT_EQ(OldestEntry(), 301U);
}

TEST_F(LogTrimmerTest, ASnapshotOfAnotherLogStopsIt) {
  survey_.nodes[2].record.snapshot_hash = Id128{1};
  EXPECT_EQ(Trim(), 1U);
}

TEST_F(LogTrimmerTest, ADeposedLeaderTrimsNothing) {
  Put(layout_.Epoch(), "another");
  EXPECT_EQ(Trim(), 1U);
  EXPECT_EQ(OldestEntry(), 1U);
}

TEST_F(LogTrimmerTest, APlanEndsWhenANodeJoins) {
  Put(layout_.Node("d"), "");
  EXPECT_EQ(Trim(), 1U);
#ifdef HOLDFAST_PLANTED_BUGS
  const PlantBug bug(Bug::kTrimIgnoresNewNode);
  EXPECT_EQ(Trim(), 301U);
#endif
}

TEST_F(LogTrimmerTest, APlanEndsWhenAHolderLeaves) {
  store_.Run({{}, {etcd::Delete{layout_.Node("c"), {}}}, {}});
  EXPECT_EQ(Trim(), 1U);
}

TEST_F(LogTrimmerTest, APlanOutlivesTheBeatsOfKnownNodes) {
  Put(layout_.Node("b"), "again");
  EXPECT_EQ(Trim(), 301U);
}

TEST_F(LogTrimmerTest, ALiveNodeIsLeftBehindOnlyAfterTheLogHasBeenTooLargeForAWhile) {
  survey_.nodes[2].record.snapshot_index = 0;
  EXPECT_EQ(Trim(), 1U);
  now_ += 2 * LogTrimmer::kOverdueAfter;
  trimmer_.CountEntry(1001);
  EXPECT_EQ(Trim(), 1U);
  now_ += LogTrimmer::kOverdueAfter;
  EXPECT_EQ(Trim(), 301U);
}

TEST_F(LogTrimmerTest, ALiveNodeDoesNotKeepEtcdFull) {
  survey_.nodes[2].record.snapshot_index = 0;
  survey_.is_etcd_full = true;
  EXPECT_EQ(Trim(), 1U);
  now_ += LogTrimmer::kOverdueAfter;
  EXPECT_EQ(Trim(), 301U);
}

}  // namespace
}  // namespace holdfast::engine
