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

TEST_F(BlockedStreams, ABusyStreamIsBlockedUntilAMomentAfterItIsClosed) {
  EXPECT_FALSE(IsBlockedAt(0, {}));
  EXPECT_TRUE(IsBlockedAt(1, {{7, 60'000}}));
  EXPECT_TRUE(IsBlockedAt(3, {{7, 63'000}}));
  EXPECT_TRUE(IsBlockedAt(5, {{7, 63'000}}));
  EXPECT_TRUE(IsBlockedAt(13, {}));
  EXPECT_TRUE(IsBlockedAt(14, {}));
  EXPECT_FALSE(IsBlockedAt(15, {}));
}

TEST_F(BlockedStreams, AFewLastBytesAreNotTakenForKeepalives) {
  EXPECT_TRUE(IsBlockedAt(0, {{7, 60'000}}));
  for (int second = 1; second <= 10; ++second) {
    EXPECT_TRUE(IsBlockedAt(second, {{7, 60'100}})) << second;
  }
}

class IdleStream : public BlockedStreams {
 protected:
  void SetUp() override {
    for (int second = 0; second <= 6; second += 2) {
      ASSERT_EQ(IsBlockedAt(second, {{7, 60'000 + 14 * second}}), second < 6) << second;
    }
  }
};

TEST_F(IdleStream, DoesNotHideAnotherStream) {
  EXPECT_FALSE(IsBlockedAt(7, {{7, 60'084}}));
  EXPECT_TRUE(IsBlockedAt(7, {{7, 60'084}, {8, 60'000}}));
}

TEST_F(IdleStream, IsBlockedOnceItGetsBusy) {
  EXPECT_TRUE(IsBlockedAt(7, {{7, 62'000}}));
}

TEST_F(IdleStream, IsBlockedOnceItTakesNoMoreKeepalives) {
  EXPECT_TRUE(IsBlockedAt(8, {{7, 60'084}}));
}

}  // namespace
}  // namespace holdfast::cluster
