#include "service/quota/clock_drift_detector.h"

#include <random>

#include <gtest/gtest.h>

namespace holdfast::quota {
namespace {

// An agent renews every 3 s for an hour, over a network that takes up to 100 ms and loses a renewal
// now and then, which is sent again. How often its clock was found fast.
int Found(double rate, std::uint64_t seed) {
  ClockWatch watch;
  std::mt19937_64 random(seed);
  int found = 0;
  for (int i = 0; i < 1200; ++i) {
    const Duration passed = i * Seconds(3);
    const auto counted =
        Duration(static_cast<std::int64_t>(static_cast<double>(passed.count()) * rate));
    const Duration way = Millis(static_cast<std::int64_t>(random() % 100)) +
                         (random() % 20 == 0 ? Seconds(1) : Duration{});
    const auto gained =
        watch.Hear("default", "a", 1, counted, BootTime(Seconds(50)) + passed + way);
    found += gained.has_value() ? 1 : 0;
    if (gained.has_value()) {
      EXPECT_NEAR(*gained, rate - 1, 0.0004);
    }
  }
  EXPECT_EQ(watch.fast(BootTime(Seconds(3650))), found > 0 ? 1U : 0U);
  EXPECT_EQ(watch.fast(BootTime(Seconds(9000))), 0U) << "it is gone";
  return found;
}

TEST(ClockWatch, FindsFastClocksAndNoOthers) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    EXPECT_EQ(Found(1.0, seed), 0);
    EXPECT_EQ(Found(0.97, seed), 0) << "a slow one admits less";
    EXPECT_EQ(Found(1.0005, seed), 0);
    EXPECT_GE(Found(1.002, seed), 9);
  }
}

TEST(ClockWatch, ANewStartCountsAnew) {
  ClockWatch watch;
  const BootTime begin(Seconds(1000));
  for (std::uint64_t start = 1; start < 10; ++start) {
    EXPECT_FALSE(watch.Hear("default", "a", start, Duration{},
                            begin + static_cast<std::int64_t>(start) * Seconds(200)));
  }
}

}  // namespace
}  // namespace holdfast::quota
