// RunCapacityBench's report as a plot.
#include <algorithm>
#include <string>
#include <utility>

#include <fmt/core.h>

#include "common/plot/chart.h"
#include "tools/bench/capacity_bench.h"

namespace holdfast::bench {
namespace {

constexpr double kLeastMs = 0.5;
constexpr double kMostMs = 10'000;
constexpr plot::Style kLimitStyle{plot::Shape::kLine, plot::kRed};

struct Curve {
  const char* name;
  const char* color;
  double LatencySummary::*figure;
};

constexpr Curve kCurves[] = {{"max", "#b8b8b8", &LatencySummary::max_ms},
                             {"p99", plot::kOrange, &LatencySummary::p99_ms},
                             {"p50", plot::kBlue, &LatencySummary::p50_ms}};

}  // namespace

std::string ToPlot(const CapacityReport& report) {
  const auto& load = report.loads.uncontended.load;
  plot::Chart chart{
      .title = fmt::format("Uncontended acquire, latency in each second at {:.0f} acquires/s, p99 "
                           "over the run {:.0f} ms",
                           report.options.rate, load.acquire.p99_ms),
      .x_axis = plot::SecondsAxis(0, std::max(1.0, load.seconds)),
      .x_caption = "time since the start of the measurement",
      .width = 960};
  plot::Graph graph{
      .y_axis = plot::LatencyAxis(kLeastMs, kMostMs),
      .thresholds = {{kLimitStyle, kAcquireP99LimitMs, fmt::format("{} ms", kAcquireP99LimitMs)}},
      .height = 300};
  for (const Curve& curve : kCurves) {
    plot::Series series{{plot::Shape::kLine, curve.color}};
    for (const LoadSecond& second : load.timeline) {
      series.points.push_back(
          {second.at + 0.5, second.acquire.count > 0 ? second.acquire.*curve.figure : plot::kGap});
    }
    chart.legend.push_back({series.style, curve.name});
    graph.series.push_back(std::move(series));
  }
  chart.legend.push_back({kLimitStyle, "p99 limit for the whole run"});
  chart.panels.emplace_back(std::move(graph));
  for (const CapacityFault& fault : report.faults) {
    chart.markers.push_back({fault.at_s, fmt::format("{:.0f} s: {}", fault.at_s, fault.what)});
  }
  return plot::RenderChart(chart);
}

}  // namespace holdfast::bench
