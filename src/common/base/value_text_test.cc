#include "common/base/value_text.h"

#include <gtest/gtest.h>

namespace holdfast {
namespace {

TEST(ValueText, ReadsAndPrintsUnits) {
  EXPECT_EQ(ParseDuration("1500us"), Duration(1'500'000));
  EXPECT_EQ(ParseDuration("0"), Duration(0));
  EXPECT_EQ(ParseDuration("5"), std::nullopt);
  EXPECT_EQ(ParseDuration("5 s"), Seconds(5));
  EXPECT_EQ(ParseDuration("1m30s"), Seconds(90));
  EXPECT_EQ(ParseDuration("0.5h"), Seconds(1800));
  EXPECT_EQ(ParseDuration("2d"), Seconds(172'800));
  EXPECT_EQ(ParseDuration("-5s"), std::nullopt);
  EXPECT_EQ(ParseDuration("1m30"), std::nullopt);
  EXPECT_EQ(ParseDuration("99999999999999h"), std::nullopt);
  EXPECT_EQ(FormatDuration(Seconds(7200)), "2h");
  EXPECT_EQ(FormatDuration(Millis(1500)), "1500ms");
  EXPECT_EQ(ParseBytes("3KiB"), 3072U);
  EXPECT_EQ(ParseBytes("3KB"), std::nullopt);
  EXPECT_EQ(FormatBytes(std::uint64_t{3} << 30U), "3GiB");
  EXPECT_EQ(FormatBytes(1025), "1025");
}

}  // namespace
}  // namespace holdfast
