#include "client/library/run_call.h"

#include <gtest/gtest.h>

namespace holdfast::client {
namespace {

constexpr BootTime kCallBegins{Seconds(1000)};

TEST(RunCall, TheFirstResponseFixesTheKeyAndTheDeadline) {
  RunCall call({.period = Seconds(60)}, std::nullopt, kCallBegins);
  EXPECT_EQ(call.WaitLeft(kCallBegins), Seconds(60));
  call.RecordDue({"first", Seconds(120), kCallBegins + Seconds(100)});
  EXPECT_FALSE(call.once().is_periodic());
  EXPECT_EQ(call.once().key, "first");
  call.RecordDue({"first", Seconds(120)});
  EXPECT_FALSE(call.IsMissed(kCallBegins + Seconds(99)));
  EXPECT_TRUE(call.IsMissed(kCallBegins + Seconds(100)));
  EXPECT_TRUE(call.WaitsUntilMissed());
}

TEST(RunCall, UntilTheServiceNamesADeadlineACallWaitsForOnePeriod) {
  RunCall call({.period = Seconds(60)}, Seconds(600), kCallBegins);
  EXPECT_EQ(call.WaitLeft(kCallBegins + Seconds(10)), Seconds(50));
  EXPECT_TRUE(call.WaitsUntilMissed());
}

TEST(RunCall, AShortWaitEndsWithoutAMissAndAKeyHasNoDeadline) {
  const RunCall hurried({.period = Seconds(60)}, Seconds(5), kCallBegins);
  EXPECT_EQ(hurried.WaitLeft(kCallBegins + Seconds(6)), Duration{});
  EXPECT_FALSE(hurried.WaitsUntilMissed());
  const RunCall keyed({.key = "v1", .remember = Seconds(1)}, std::nullopt, kCallBegins);
  EXPECT_EQ(keyed.WaitLeft(kCallBegins + Seconds(600)), std::nullopt);
  EXPECT_FALSE(keyed.WaitsUntilMissed());
}

}  // namespace
}  // namespace holdfast::client
