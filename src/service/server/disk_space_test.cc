// Tests when a disk counts as low, and how long it is said to last.
#include "service/server/disk_space.h"

#include <gtest/gtest.h>

namespace holdfast::server {
namespace {

using std::chrono::hours;
using std::chrono::minutes;

constexpr std::uint64_t kGiB = std::uint64_t{1} << 30U;

// Records a disk of 100 GiB every minute, and returns the first minute in which it is low, or -1.
template <typename FreeAt>
int FirstLowMinute(DiskForecast& forecast, int count, FreeAt free_at) {
  for (int minute = 0; minute < count; ++minute) {
    forecast.Record({free_at(static_cast<std::uint64_t>(minute)), 100 * kGiB, kGiB},
                    BootTime(minutes(minute)));
    if (forecast.IsLow()) {
      return minute;
    }
  }
  return -1;
}

TEST(DiskForecast, ASteadyGrowthIsAnnouncedADayAhead) {
  DiskForecast forecast;
  const int low =
      FirstLowMinute(forecast, 6000, [](auto minute) { return 100 * kGiB - minute * kGiB / 60; });
  EXPECT_NEAR(low, 76 * 60, 1);
  EXPECT_EQ(std::chrono::round<hours>(forecast.TimeLeft().value_or(hours(0))), hours(24));
}

TEST(DiskForecast, ABurstAfterTheStartAndASawtoothAreNoTrend) {
  DiskForecast forecast;
  EXPECT_EQ(FirstLowMinute(forecast, 6000,
                           [](auto minute) { return 30 * kGiB - minute % 10 * kGiB / 16; }),
            -1);
}

TEST(DiskForecast, ADiskIsLowBeforeItsReserveIsReachedEvenWithoutGrowth) {
  DiskForecast forecast;
  EXPECT_EQ(FirstLowMinute(forecast, 1, [](auto /*minute*/) { return kGiB + kGiB / 4; }), 0);
  EXPECT_EQ(forecast.TimeLeft(), std::nullopt);
}

TEST(DiskForecast, ADiskThatCannotBeMeasuredStopsNothing) {
  const DiskSpace unknown = MeasureDisk("/no/such/folder", kGiB);
  DiskForecast forecast;
  forecast.Record(unknown, BootTime());
  EXPECT_FALSE(forecast.IsLow());
  EXPECT_TRUE(HasRoom(unknown, "/"));
}

TEST(DiskSpace, AnotherDiskAndADeviceHaveRoom) {
  DiskSpace own = MeasureDisk(testing::TempDir(), 0);
  EXPECT_TRUE(HasRoom(own, testing::TempDir()));
  own.reserve = own.total + 1;
  EXPECT_FALSE(HasRoom(own, testing::TempDir()));
  EXPECT_TRUE(HasRoom(own, "/dev/null"));
  EXPECT_TRUE(HasRoom({0, 1000, kGiB}, testing::TempDir()));
}

}  // namespace
}  // namespace holdfast::server
