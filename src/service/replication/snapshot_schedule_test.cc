#include "service/replication/snapshot_schedule.h"

#include <gtest/gtest.h>

namespace holdfast::engine {
namespace {

// Node "a" has the snapshot 100, and one is due every 1,000 bytes.
class SnapshotScheduleTest : public testing::Test {
 protected:
  void OthersHave(std::uint64_t b, std::uint64_t c, bool alive = true) {
    std::vector<PeerState> nodes;
    for (const auto& [name, index] : {std::pair("a", schedule_.last().index), {"b", b}, {"c", c}}) {
      PeerState& node = nodes.emplace_back();
      node.name = node.record.address = name;
      node.record.snapshot_index = index;
      node.alive = alive;
    }
    schedule_.OnRecords(nodes);
  }
  // Returns the source of the job that begins, "own", or nothing.
  std::string Next() {
    const auto job = schedule_.BeginIfDue(situation_, now_);
    return !job ? "" : job->source ? job->source->address : "own";
  }
  void Succeed(std::uint64_t index) {
    const journal::SnapshotHeader saved{.index = index};
    schedule_.End(&saved, now_);
  }

  SnapshotSchedule schedule_{"a", 1000, {.index = 100}};
  SnapshotSchedule::Situation situation_{.leads = true, .first_index = 101, .last_index = 500};
  BootTime now_{Seconds(1)};
};

TEST_F(SnapshotScheduleTest, AStandbySavesAfterAnIntervalOrAtOnceIfItIsBehind) {
  situation_.leads = false;
  schedule_.CountEntry(999);
  EXPECT_EQ(Next(), "");
  schedule_.CountEntry(1);
  EXPECT_EQ(Next(), "own");
  EXPECT_EQ(Next(), "") << "one job runs at a time";
  Succeed(200);
  EXPECT_EQ(Next(), "");
  situation_.first_index = 202;
  EXPECT_EQ(Next(), "own");
}

TEST_F(SnapshotScheduleTest, TheLeaderCopiesTheNewestOnceAllStandbysAreAhead) {
  OthersHave(200, 100);
  EXPECT_EQ(Next(), "");
  OthersHave(200, 250);
  EXPECT_EQ(Next(), "c");
  Succeed(250);
  OthersHave(300, 250);
  EXPECT_EQ(Next(), "");
  schedule_.CountEntry(1000);
  EXPECT_EQ(Next(), "b") << "it does not wait for a standby that is stuck";
}

TEST_F(SnapshotScheduleTest, TheLeaderTriesEachSourceBeforeItsOwnState) {
  OthersHave(200, 250);
  schedule_.CountEntry(3000);
  for (const char* expected : {"c", "b", "c", "own", "c"}) {
    EXPECT_EQ(Next(), expected);
    schedule_.End(nullptr, now_);
    EXPECT_EQ(Next(), "");
    now_ += Seconds(60);
  }
}

TEST_F(SnapshotScheduleTest, ALeaderWithoutStandbysSavesItsOwnState) {
  OthersHave(200, 250, /*alive=*/false);
  EXPECT_EQ(Next(), "");
  schedule_.CountEntry(1000);
  EXPECT_EQ(Next(), "own");
}

TEST_F(SnapshotScheduleTest, ADamagedSnapshotIsWithdrawnReplacedAndReportedForADay) {
  OthersHave(100, 90);
  schedule_.OnDamaged(50, now_);
  EXPECT_EQ(Next(), "");
  schedule_.OnDamaged(100, now_);
  EXPECT_FALSE(schedule_.IsWholeCopy(101));
  EXPECT_EQ(Next(), "b");
  Succeed(100);
  EXPECT_TRUE(schedule_.IsWholeCopy(101));
  EXPECT_EQ(schedule_.DamagedSnapshots(now_ + Seconds(86'399)), 2U);
  EXPECT_EQ(schedule_.DamagedSnapshots(now_ + Seconds(86'400)), 0U);
}

}  // namespace
}  // namespace holdfast::engine
