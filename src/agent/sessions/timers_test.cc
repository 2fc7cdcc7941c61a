// Tests the timer queue of the session proxy.
#include "agent/sessions/timers.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "agent/sessions/testing/fixture.h"

namespace holdfast::sessions {
namespace {

TEST(TimersTest, FiresTheLatestTimerOfEachIdInTimeOrder) {
  Timers timers(kTestStart);
  timers.WakeAt(Id128{1}, kTestStart + Seconds(1));
  timers.WakeAt(Id128{2}, kTestStart + Seconds(2));
  timers.WakeAt(Id128{1}, kTestStart + Seconds(3));
  EXPECT_EQ(timers.NextWake(), kTestStart + Seconds(2));
  EXPECT_FALSE(timers.PopDue().has_value());
  timers.AdvanceTo(kTestStart + Seconds(3));
  EXPECT_EQ(timers.PopDue(), Id128{2});
  EXPECT_EQ(timers.PopDue(), Id128{1});
  EXPECT_EQ(timers.NextWake(), kNever);
}

TEST(TimersTest, TimeDoesNotGoBackward) {
  Timers timers(kTestStart);
  EXPECT_EQ(timers.AdvanceTo(kTestStart - Seconds(1)), Duration{});
  EXPECT_EQ(timers.now(), kTestStart);
}

TEST(TimersTest, ALinkWakesThoseThatStillWaitForIt) {
  Timers timers(kTestStart);
  timers.WakeWhenLinked(Id128{1});
  timers.WakeWhenLinked(Id128{2});
  timers.Cancel(Id128{1});
  timers.OnLinkUp();
  EXPECT_EQ(timers.PopDue(), Id128{2});
  EXPECT_FALSE(timers.PopDue().has_value());
  EXPECT_FALSE(timers.IsWaitingForLink(Id128{2}));
}

TEST(TimersTest, ATimedRetryIsDueOnce) {
  Timers timers(kTestStart);
  timers.RetryDeferredAt(kTestStart + Seconds(1));
  EXPECT_FALSE(timers.TakeRetry());
  timers.AdvanceTo(timers.NextWake());
  EXPECT_TRUE(timers.TakeRetry());
  EXPECT_FALSE(timers.TakeRetry());
}

}  // namespace
}  // namespace holdfast::sessions
