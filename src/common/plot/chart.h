// The chart that all plots of the programs use: a title, a legend, and panels that are stacked
// above one shared horizontal axis. A caller describes the chart in the units of its data, and
// RenderChart lays it out. Every std::string here is shown as plain text, so it may come from a
// user.
#pragma once

#include <limits>
#include <string>
#include <variant>
#include <vector>

#include "common/plot/axis.h"

namespace holdfast::plot {

inline constexpr const char* kBlue = "#2a62c9";
inline constexpr const char* kOrange = "#e07b00";
inline constexpr const char* kRed = "#cc0000";
inline constexpr const char* kGreen = "#228833";
inline constexpr const char* kPurple = "#aa3377";
inline constexpr const char* kDarkGrey = "#333333";
inline constexpr const char* kLightGrey = "#dcdcdc";

enum class Shape {
  // These shapes are for a Series. The first two are also for a Threshold.
  kLine,
  kDashedLine,
  kArea,  // The area below the points is filled. A later series covers an earlier one.
  kDots,
  // These shapes are for a Span.
  kBar,
  kThinBar,  // It can be drawn on top of a bar without hiding it.
  kNotch,    // A short vertical line below the bars, at the start of the span.
  kFlag,     // A thick vertical line across the row, at the start of the span.
};

struct Style {
  Shape shape = Shape::kLine;
  const char* color = kDarkGrey;
};

// A point with this `y` interrupts a line. An area must have no gaps.
inline constexpr double kGap = std::numeric_limits<double>::quiet_NaN();

struct Point {
  double x = 0;
  double y = 0;
};

struct Series {
  Style style;
  std::vector<Point> points = {};
};

// A horizontal line across a panel. Its label, if any, is shown on the vertical axis.
struct Threshold {
  Style style;
  double y = 0;
  std::string label = {};
};

// An interval of the horizontal axis. A bar shows its label if it fits, and a flag always does.
struct Span {
  Style style;
  double from = 0;
  double to = 0;
  std::string label = {};
};

// A panel that shows values against a vertical axis.
struct Graph {
  std::string title = {};
  Axis y_axis = {};
  std::vector<Series> series = {};
  std::vector<Threshold> thresholds = {};
  std::vector<Span> bands = {};  // They shade the full height of the panel, behind the series.
  double height = 120;           // The height is in pixels.
};

// A panel with one row of spans for each item, like a Gantt chart.
struct Timeline {
  struct Row {
    std::string label;  // Only the end of a long label is shown.
    std::vector<Span> spans = {};
  };
  std::string title = {};
  std::vector<Row> rows = {};
};

// An event, shown as a dashed vertical line through all panels with a label above them.
struct Marker {
  double x = 0;
  std::string label;
  const char* color = kDarkGrey;
};

struct LegendEntry {
  Style style;
  std::string label;  // Only the end of a long label is shown.
};

struct Chart {
  std::string title = {};
  std::string subtitle = {};  // It usually names the unit of the values.
  std::vector<LegendEntry> legend = {};
  std::vector<std::variant<Graph, Timeline>> panels = {};
  std::vector<Marker> markers = {};
  Axis x_axis = {};
  std::string x_caption = {};
  double width = 1100;  // The width is in pixels. The height follows from the content.
};

// Returns the outline of a step function whose i-th value lasts from i * step to (i + 1) * step.
std::vector<Point> StepPoints(const std::vector<double>& values, double step);

// Returns the largest `y` of all series and thresholds of the graph, or 0 if it has none.
double HighestValue(const Graph& graph);

// Returns the chart as an SVG document.
std::string RenderChart(const Chart& chart);

}  // namespace holdfast::plot
