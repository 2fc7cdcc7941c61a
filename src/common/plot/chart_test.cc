// Tests of the chart and its axes.
#include "common/plot/chart.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace holdfast::plot {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;

std::vector<std::string> LabelsOf(const Axis& axis) {
  std::vector<std::string> labels;
  for (const Axis::Tick& tick : axis.ticks) {
    labels.push_back(tick.label);
  }
  return labels;
}

std::size_t CountOf(const std::string& svg, const std::string& part) {
  std::size_t count = 0;
  for (auto at = svg.find(part); at != std::string::npos; at = svg.find(part, at + 1)) {
    ++count;
  }
  return count;
}

// Returns the y coordinate of the text element with this content.
double BaselineOf(const std::string& svg, const std::string& text) {
  return std::stod(svg.substr(svg.rfind(" y=\"", svg.find(">" + text + "<")) + 4, 8));
}

TEST(Axis, StepsAreRoundNumbers) {
  EXPECT_DOUBLE_EQ(RoundStep(100, 10), 10);
  EXPECT_DOUBLE_EQ(RoundStep(101, 10), 20);
  EXPECT_DOUBLE_EQ(RoundStep(450, 3), 200);
  EXPECT_DOUBLE_EQ(RoundStep(0.3, 3), 0.1);
  EXPECT_DOUBLE_EQ(RoundStep(700, 10), 100);
}

TEST(Axis, TicksLieWithinTheRange) {
  EXPECT_THAT(LabelsOf(LinearAxis(3600)), ElementsAre("0", "1,000", "2,000", "3,000"));
  EXPECT_THAT(LabelsOf(LinearAxis(0.7)), ElementsAre("0", "0.2", "0.4", "0.6"));
  EXPECT_THAT(LabelsOf(LatencyAxis(0.5, 3000)), ElementsAre("1 ms", "10 ms", "100 ms", "1 s"));
  EXPECT_THAT(LabelsOf(SecondsAxis(12, 42)),
              ElementsAre("15 s", "20 s", "25 s", "30 s", "35 s", "40 s"));
  EXPECT_DOUBLE_EQ(SecondsAxis(5, 5).max, 6);
}

TEST(Axis, ClampsValuesToItsRange) {
  EXPECT_DOUBLE_EQ(SecondsAxis(10, 20).FractionOf(15), 0.5);
  EXPECT_DOUBLE_EQ(SecondsAxis(10, 20).FractionOf(99), 1);
  EXPECT_DOUBLE_EQ(LatencyAxis(1, 100).FractionOf(10), 0.5);
  EXPECT_DOUBLE_EQ(LatencyAxis(1, 100).FractionOf(0), 0);
}

TEST(Chart, EscapesEveryText) {
  const std::string text = "<b>&\"\n";
  const Axis axis{.ticks = {{0, text}}};
  const std::string svg = RenderChart(
      {.title = text,
       .subtitle = text,
       .legend = {{{}, text}},
       .panels = {Graph{.title = text, .y_axis = axis, .thresholds = {{{}, 1, text}}},
                  Timeline{text,
                           {{text, {{{Shape::kBar}, 0, 1, text}, {{Shape::kFlag}, 0, 0, text}}}}}},
       .markers = {{0, text}},
       .x_axis = axis,
       .x_caption = text});
  EXPECT_THAT(svg, Not(HasSubstr("<b>")));
  EXPECT_EQ(CountOf(svg, ">&lt;b&gt;&amp;&quot;?</text>"), 13U);
}

TEST(Chart, ShortensALongLabelBetweenCharacters) {
  std::string end;
  for (int i = 0; i < 32; ++i) {
    end += "\u20ac";
  }
  const std::string svg =
      RenderChart({.panels = {Timeline{.rows = {{end}, {"\u20ac\u20ac" + end}}}}});
  EXPECT_THAT(svg, HasSubstr(">" + end + "<"));
  EXPECT_THAT(svg, HasSubstr(">.." + end + "<"));
}

TEST(Chart, AGapInterruptsALine) {
  const Graph graph{.series = {{{}, {{0, 0.2}, {0.2, 0.7}, {0.4, kGap}, {0.6, 0.1}}}}};
  EXPECT_DOUBLE_EQ(HighestValue(graph), 0.7);
  const std::string svg = RenderChart({.panels = {graph}});
  EXPECT_EQ(CountOf(svg, " M"), 2U);
  EXPECT_THAT(svg, Not(HasSubstr("nan")));
}

TEST(Chart, MarkersThatWouldOverlapGetDifferentLines) {
  const std::string svg =
      RenderChart({.markers = {{0.1, "first"}, {0.11, "close to it"}, {0.5, "far away"}}});
  EXPECT_GT(BaselineOf(svg, "close to it"), BaselineOf(svg, "first"));
  EXPECT_EQ(BaselineOf(svg, "far away"), BaselineOf(svg, "first"));
}

TEST(Chart, ALongLegendWraps) {
  Chart chart{.legend = {{{}, "first"}, {{}, "second"}, {{}, "third"}}, .width = 300};
  const std::string svg = RenderChart(chart);
  EXPECT_EQ(BaselineOf(svg, "second"), BaselineOf(svg, "first"));
  EXPECT_GT(BaselineOf(svg, "third"), BaselineOf(svg, "first"));
}

}  // namespace
}  // namespace holdfast::plot
