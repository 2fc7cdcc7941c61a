// Tests of the order in which the scheduler runs events.
#include "tools/scheduler/scheduler.h"

#include <string>

#include <gtest/gtest.h>

namespace holdfast::sim {
namespace {

TEST(Scheduler, RunsEventsByTimeAndThenInTheOrderOfScheduling) {
  Scheduler scheduler(BootTime{});
  std::string order;
  scheduler.In(Seconds(2), [&] { order += 'c'; });
  scheduler.In(Seconds(1), [&] {
    order += 'a';
    scheduler.In(Seconds(1), [&] { order += 'd'; });
  });
  scheduler.In(Seconds(1), [&] { order += 'b'; });
  scheduler.In(Seconds(9), [&] { order += 'e'; });
  scheduler.RunFor(Seconds(3));
  EXPECT_EQ(order, "abcd");
  EXPECT_EQ(scheduler.now(), BootTime(Seconds(3)));
  EXPECT_EQ(scheduler.next_event_time(), BootTime(Seconds(9)));
}

TEST(Scheduler, RunNextAdvancesTheTimeOnlyToAnEvent) {
  Scheduler scheduler(BootTime{});
  scheduler.In(Seconds(5), [] {});
  EXPECT_TRUE(scheduler.RunNext());
  EXPECT_FALSE(scheduler.RunNext());
  EXPECT_EQ(scheduler.now(), BootTime(Seconds(5)));
  EXPECT_EQ(scheduler.next_event_time(), BootTime::max());
}

}  // namespace
}  // namespace holdfast::sim
