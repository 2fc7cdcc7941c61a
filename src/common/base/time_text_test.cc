#include "common/base/time_text.h"

#include <gtest/gtest.h>

namespace holdfast {
namespace {

TEST(TimeText, RoundsDownToItsUnit) {
  const WallTime time(Seconds(1'772'366'400) + Millis(7) + Duration(999'999));
  EXPECT_EQ(FormatRfc3339(time), "2026-03-01T12:00:00.007Z");
  EXPECT_EQ(FormatRfc3339Seconds(time + Millis(900)), "2026-03-01T12:00:00Z");
}

TEST(TimeText, CoversEveryTimeThatTheTypeCanHold) {
  EXPECT_EQ(FormatRfc3339(WallTime()), "1970-01-01T00:00:00.000Z");
  EXPECT_EQ(FormatRfc3339(WallTime(Duration(-1))), "1969-12-31T23:59:59.999Z");
  EXPECT_EQ(FormatRfc3339(WallTime::max()), "2262-04-11T23:47:16.854Z");
}

}  // namespace
}  // namespace holdfast
