#include "tools/demo/orders/orders_plot.h"

#include <algorithm>
#include <cmath>

#include <fmt/core.h>

#include "common/plot/svg.h"

namespace holdfast::orders {
namespace {

constexpr double kLeft = 70;
constexpr double kWidth = 860;
constexpr double kHeight = 140;
constexpr double kTop = 80;
constexpr double kPitch = 190;
constexpr const char* kInk = "#222";
constexpr const char* kBlue = "#0072b2";
constexpr const char* kOrange = "#d55e00";

struct Series {
  const char* name;
  const char* color;
  std::int64_t (*of)(const Course::Sample&);
};

double XOf(const Course& course, double seconds) {
  return kLeft + kWidth * seconds / course.samples.back().seconds;
}

void DrawPanel(plot::Svg& svg, const Course& course, double top, const char* title,
               const std::vector<Series>& all) {
  double most = 4;
  for (const Course::Sample& sample : course.samples) {
    for (const Series& series : all) {
      most = std::max(most, static_cast<double>(series.of(sample)));
    }
  }
  const double step = plot::RoundStep(most, 4);
  const int steps = static_cast<int>(std::ceil(most / step));
  const auto y = [&](double value) { return top + kHeight * (1 - value / (steps * step)); };
  for (const Course::Outage& outage : course.outages) {
    svg.Box(XOf(course, outage.from), top, XOf(course, outage.to) - XOf(course, outage.from),
            kHeight, outage.of == "mirror" ? R"(fill="#e4e4e4")" : R"(fill="#f8d7d7")");
  }
  for (int i = 0; i <= steps; ++i) {
    svg.Line(kLeft, y(i * step), kLeft + kWidth, y(i * step), R"(stroke="#ddd")");
    svg.Text(kLeft - 8, y(i * step) + 4, "end", "#666", fmt::format("{:.0f}", i * step));
  }
  svg.Text(kLeft, top - 10, "start", kInk, title);
  double legend = kLeft + kWidth;
  for (const Series& series : all) {
    std::string moves;
    for (const Course::Sample& sample : course.samples) {
      moves += fmt::format("{}{:.1f} {:.1f}", moves.empty() ? 'M' : 'L',
                           XOf(course, sample.seconds), y(static_cast<double>(series.of(sample))));
    }
    svg.Path(moves, fmt::format(R"(fill="none" stroke="{}" stroke-width="1.6")", series.color));
    svg.Text(legend, top - 10, "end", series.color, series.name);
    legend -= 130;
  }
}

}  // namespace

std::string PlotOf(const Course& course, const std::string& headline) {
  using At = const Course::Sample&;
  plot::Svg svg(kLeft + kWidth + 30, kTop + 3 * kPitch - 10, 13);
  svg.Text(kLeft, 22, "start", kInk, headline);
  svg.Text(kLeft, 42, "start", "#666",
           "Red: the service and its reconciler are dead after kill -9. Grey: the mirror is.");
  DrawPanel(svg, course, kTop, "Requests so far",
            {{"told their end", kBlue, [](At at) { return at.told; }},
             {"sent again", kOrange, [](At at) { return at.repeats; }}});
  DrawPanel(svg, course, kTop + kPitch, "Operations that have not ended",
            {{"PENDING", kBlue, [](At at) { return at.open.pending; }},
             {"RECONCILING", kOrange, [](At at) { return at.open.reconciling; }}});
  DrawPanel(svg, course, kTop + 2 * kPitch, "Outbox lag, in milliseconds",
            {{"oldest unsent event", kBlue, [](At at) { return at.open.lag_ms; }}});
  const double end = course.samples.back().seconds;
  const double step = plot::RoundStep(end, 12);
  for (int i = 0; i * step <= end; ++i) {
    svg.Text(XOf(course, i * step), kTop + 2 * kPitch + kHeight + 20, "middle", "#666",
             fmt::format("{:g} s", i * step));
  }
  return svg.Finish();
}

}  // namespace holdfast::orders
