#include "service/cluster/supervisor/blocked_streams.h"

#include <gtest/gtest.h>

namespace holdfast::cluster {
namespace {

class BlockedStreams : public testing::Test {
 protected:
  bool IsBlockedAt(int second, const SendQueues& full) {
    return detector_.Update(full, BootTime() + Seconds(second));
  }

  BlockedStreamDetector detector_;
};

TEST_F(BlockedStreams, ABusyStreamIsBlockedUntilItIsClosed) {
  EXPECT_FALSE(IsBlockedAt(0, {}));
  EXPECT_TRUE(IsBlockedAt(1, {{7, 60'000}}));
  EXPECT_TRUE(IsBlockedAt(3, {{7, 63'000}}));
  EXPECT_TRUE(IsBlockedAt(5, {{7, 63'000}}));
  EXPECT_FALSE(IsBlockedAt(6, {}));
}

TEST_F(BlockedStreams, AStreamThatTakesOnlyKeepalivesIsNotBlocked) {
  EXPECT_TRUE(IsBlockedAt(0, {{7, 60'000}}));
  EXPECT_TRUE(IsBlockedAt(1, {{7, 60'028}}));
  EXPECT_FALSE(IsBlockedAt(2, {{7, 60'028}}));
  EXPECT_FALSE(IsBlockedAt(3, {{7, 60'056}}));
  EXPECT_TRUE(IsBlockedAt(3, {{7, 60'056}, {8, 60'000}}));
}

TEST_F(BlockedStreams, AnIdleStreamIsBlockedAgainIfItGetsBusyOrTakesNothing) {
  EXPECT_TRUE(IsBlockedAt(0, {{7, 60'000}}));
  EXPECT_FALSE(IsBlockedAt(2, {{7, 60'028}}));
  EXPECT_TRUE(IsBlockedAt(2, {{7, 62'000}}));
  EXPECT_FALSE(IsBlockedAt(4, {{7, 62'028}}));
  EXPECT_TRUE(IsBlockedAt(6, {{7, 62'028}}));
}

}  // namespace
}  // namespace holdfast::cluster
