// Tests when the client gives up a stream.
#include "client/library/stream_deadline.h"

#include <gtest/gtest.h>

namespace holdfast::client {
namespace {

class StreamDeadlineTest : public testing::Test {
 protected:
  static constexpr Duration kTimeout = Seconds(10);
  static constexpr StreamLimits kLimits{.restarts = 1, .silence = Seconds(30)};

  // Ends an attempt that took this long, and returns whether another follows.
  bool RetriesAfter(StreamDeadline& deadline, Duration attempt, const char* field = "") {
    Failure failure;
    failure.error.field = field;
    now_ += attempt;
    const std::optional<BootTime> next = deadline.OnEnd(failure, now_, now_ + Seconds(1));
    now_ = next.value_or(now_);
    return next.has_value();
  }

  BootTime now_{Seconds(1000)};
};

TEST_F(StreamDeadlineTest, ASlowNodeDoesNotUseUpTheAttemptsOfTheOthers) {
  for (const std::optional<StreamLimits>& limits : {std::optional(kLimits), {}}) {
    StreamDeadline deadline(kTimeout, limits, 3, now_);
    EXPECT_EQ(deadline.MessageWait(), kTimeout);
    EXPECT_TRUE(RetriesAfter(deadline, kTimeout));
    const BootTime late = now_;
    EXPECT_TRUE(RetriesAfter(deadline, {}));
    EXPECT_EQ(now_, late) << "there is no pause after the timeout";
    EXPECT_FALSE(RetriesAfter(deadline, {}));
  }
}

TEST_F(StreamDeadlineTest, QuickFailuresAreRepeatedUntilTheTimeout) {
  const BootTime began = now_;
  StreamDeadline deadline(kTimeout, {}, 2, now_);
  while (RetriesAfter(deadline, {})) {
    ASSERT_LT(now_ - began, kTimeout);
  }
  EXPECT_EQ(now_ - began, kTimeout - Seconds(1));
}

TEST_F(StreamDeadlineTest, ABackupHasItsWholeTimeoutToWaitForATurn) {
  StreamDeadline deadline(kTimeout, kLimits, 2, now_);
  EXPECT_TRUE(RetriesAfter(deadline, kTimeout));
  const BootTime queued = now_;
  while (RetriesAfter(deadline, {}, "backups")) {
    ASSERT_LT(now_ - queued, kTimeout);
  }
  EXPECT_EQ(now_ - queued, kTimeout - Seconds(1));
}

TEST_F(StreamDeadlineTest, AStreamWithLimitsMayBreakOnlySoOften) {
  StreamDeadline deadline(kTimeout, kLimits, 3, now_);
  deadline.OnMessage();
  EXPECT_EQ(deadline.MessageWait(), kLimits.silence);
  EXPECT_TRUE(RetriesAfter(deadline, 2 * kTimeout));
  deadline.OnMessage();
  EXPECT_FALSE(RetriesAfter(deadline, {}));
}

TEST_F(StreamDeadlineTest, AWatchThatHasWorkedGoesOnButLeavesASilentNode) {
  StreamDeadline deadline(kTimeout, {}, 1, now_);
  deadline.OnMessage();
  EXPECT_EQ(deadline.MessageWait(), std::nullopt);
  for (int attempt = 0; attempt < 3; ++attempt) {
    EXPECT_TRUE(RetriesAfter(deadline, kTimeout));
    EXPECT_EQ(deadline.MessageWait(), kTimeout);
  }
}

TEST_F(StreamDeadlineTest, AStreamWithoutATimeoutMayBeginWithSilence) {
  StreamDeadline deadline(Duration::max(), {}, 1, now_);
  EXPECT_EQ(deadline.MessageWait(), std::nullopt);
  EXPECT_TRUE(RetriesAfter(deadline, Seconds(86'400)));
}

}  // namespace
}  // namespace holdfast::client
