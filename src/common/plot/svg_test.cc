#include "common/plot/svg.h"

#include <gtest/gtest.h>

namespace holdfast::plot {
namespace {

TEST(Svg, TextOfOthersIsNoMarkup) {
  Svg svg(10, 10, 12);
  svg.Text(1, 2, "start", "#000", "a<b>&\"\n");
  EXPECT_NE(svg.Finish().find(">a&lt;b&gt;&amp;&quot;?</text>"), std::string::npos);
}

TEST(RoundStep, IsEasyToRead) {
  EXPECT_DOUBLE_EQ(RoundStep(100, 10), 10);
  EXPECT_DOUBLE_EQ(RoundStep(101, 10), 20);
  EXPECT_DOUBLE_EQ(RoundStep(450, 3), 200);
  EXPECT_DOUBLE_EQ(RoundStep(0.3, 3), 0.1);
  EXPECT_DOUBLE_EQ(RoundStep(700, 10), 100);
}

}  // namespace
}  // namespace holdfast::plot
