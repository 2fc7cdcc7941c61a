#include "service/replication/rollback_detector.h"

#include <gtest/gtest.h>

namespace holdfast::engine {
namespace {

// The node has seen revision 500, entry 40 and token 7. The last leader saw 5,000 spare entries.
class RollbackDetectorTest : public testing::Test {
 protected:
  Status Compare(std::int64_t spare_entries, std::int64_t revision = 500, bool denied = false) {
    journal::etcd::EndpointHealth health;
    health.spare_entries = health.spare_entries_known = spare_entries;
    health.revision = revision;
    health.may_not_ask = denied;
    health.has_position = !denied;
    epoch_.spare_entries = 5000;
    detector_.BeginComparison(epoch_, 400);
    return detector_.Compare({health}, epoch_);
  }

  const LogMemory seen_{Id128{1}, 500, {40, 1, Id128{2}}, 7};
  journal::etcd::EpochRecord epoch_;
  RollbackDetector detector_{seen_, {}, /*confirmed_entry=*/99};
};

TEST_F(RollbackDetectorTest, RefusesALogThatLacksAnythingThatTheNodeHasSeen) {
  EXPECT_TRUE(detector_.CheckRevision(seen_.log_id, 500).ok());
  EXPECT_FALSE(detector_.CheckRevision(seen_.log_id, 499).ok());
  EXPECT_TRUE(detector_.CheckEntry(seen_.last, {}).ok());
  EXPECT_FALSE(detector_.CheckEntry({40, 1, Id128{3}}, {}).ok());
  EXPECT_TRUE(detector_.CheckEnd(40, 7).ok());
  EXPECT_FALSE(detector_.CheckEnd(39, 7).ok());
  EXPECT_FALSE(detector_.CheckEnd(50, 6).ok());
}

TEST_F(RollbackDetectorTest, ForgetsAnAbandonedLog) {
  EXPECT_TRUE(detector_.CheckRevision(Id128{9}, 1).ok());
  EXPECT_TRUE(detector_.CheckEnd(1, 0).ok());
}

TEST_F(RollbackDetectorTest, OnlyACurrentMemberShowsARestore) {
  EXPECT_TRUE(Compare(10, /*revision=*/399).ok());
  EXPECT_FALSE(detector_.has_compared());
  EXPECT_FALSE(Compare(4999).ok());
  EXPECT_FALSE(detector_.MayTakeOver());
}

TEST_F(RollbackDetectorTest, RecordsOnlyALogThatItTrusts) {
  const LogMemory later{seen_.log_id, 501, {41, 1, {}}, 8};
  EXPECT_FALSE(detector_.Record(later));
  EXPECT_TRUE(Compare(9000).ok());
  EXPECT_EQ(detector_.SpareEntriesAfter(epoch_), 8000);
  EXPECT_TRUE(detector_.Record(later));
  EXPECT_FALSE(detector_.Record(later));
  EXPECT_EQ(detector_.memory().token, 8U);
}

TEST_F(RollbackDetectorTest, AComparisonThatCannotRunNeedsAConfirmation) {
  EXPECT_TRUE(Compare(0, 0, /*denied=*/true).ok());
  EXPECT_TRUE(detector_.CheckEntry(seen_.last, Timestamp(Seconds(1))).ok());
  detector_.OnEndOfLog(98, Timestamp(Seconds(12)), epoch_);
  EXPECT_TRUE(detector_.NeedsConfirmation());
  detector_.OnEndOfLog(99, Timestamp(Seconds(12)), epoch_);
  EXPECT_TRUE(detector_.MayTakeOver());
}

}  // namespace
}  // namespace holdfast::engine
