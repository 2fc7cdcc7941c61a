// RunCapacityBench's report as a plot.
#include <algorithm>
#include <array>
#include <cmath>
#include <iterator>
#include <string>
#include <string_view>

#include <fmt/core.h>

#include "common/plot/svg.h"
#include "tools/bench/capacity_bench.h"

namespace holdfast::bench {
namespace {

constexpr double kWidth = 960;
constexpr double kHeight = 440;
constexpr double kLeft = 76;
constexpr double kRight = kWidth - 24;
constexpr double kTop = 76;
constexpr double kBottom = kHeight - 70;
constexpr double kLeastMs = 0.5;
constexpr double kMostMs = 10'000;
constexpr double kLabelWidth = 170;  // of a fault, in pixels: what is nearer goes into the next row
constexpr int kTicksMost = 11;

struct Curve {
  const char* name;
  const char* color;
  double LatencySummary::*figure;
};

constexpr Curve kCurves[] = {{"max", "#b8b8b8", &LatencySummary::max_ms},
                             {"p99", "#e07b00", &LatencySummary::p99_ms},
                             {"p50", "#2a62c9", &LatencySummary::p50_ms}};

class Plot {
 public:
  explicit Plot(const CapacityReport& report)
      : report_(report), seconds_(std::max(1.0, report.loads.uncontended.load.seconds)) {}

  std::string Draw() {
    svg_.Text(
        kLeft, 24, "start", "#000",
        fmt::format("Uncontended acquire, latency in each second at {:.0f} acquires/s, p99 over "
                    "the run {:.0f} ms",
                    report_.options.rate, report_.loads.uncontended.load.acquire.p99_ms));
    DrawScales();
    for (const Curve& curve : kCurves) {
      DrawCurve(curve);
    }
    DrawLimit();
    DrawFaults();
    DrawLegend();
    return svg_.Finish();
  }

 private:
  double X(double second) const { return kLeft + (kRight - kLeft) * second / seconds_; }
  static double Y(double ms) {
    const double part = std::log(std::clamp(ms, kLeastMs, kMostMs) / kLeastMs);
    return kBottom - (kBottom - kTop) * part / std::log(kMostMs / kLeastMs);
  }

  void DrawScales() {
    for (const double ms : {1.0, 10.0, 100.0, 1000.0, 10'000.0}) {
      svg_.Line(kLeft, Y(ms), kRight, Y(ms), "stroke=\"#dddddd\"");
      svg_.Text(kLeft - 8, Y(ms) + 4, "end", "#000",
                ms < 1000 ? fmt::format("{} ms", ms) : fmt::format("{} s", ms / 1000));
    }
    svg_.Line(kLeft, kBottom, kRight, kBottom, "stroke=\"#000\"");
    constexpr std::array kSteps = {1, 2, 5, 10, 20, 30, 60, 120, 300, 600, 1800, 3600};
    const auto* const step = std::find_if(kSteps.begin(), kSteps.end() - 1,
                                          [this](int s) { return seconds_ / s < kTicksMost; });
    for (int second = 0; second <= seconds_; second += *step) {
      svg_.Line(X(second), kBottom, X(second), kBottom + 5, "stroke=\"#000\"");
      svg_.Text(X(second), kBottom + 20, "middle", "#000", fmt::format("{} s", second));
    }
  }

  // With gaps where nothing was acquired; a second between gaps is a dot.
  void DrawCurve(const Curve& curve) {
    std::string path;
    bool drawing = false;
    for (const LoadSecond& second : report_.loads.uncontended.load.timeline) {
      if (second.acquire.count == 0) {
        drawing = false;
        continue;
      }
      path += fmt::format("{}{:.1f} {:.1f}", drawing ? " L" : " M", X(second.at + 0.5),
                          Y(second.acquire.*curve.figure));
      path += drawing ? "" : " h0";
      drawing = true;
    }
    svg_.Path(path, fmt::format("fill=\"none\" stroke=\"{}\" stroke-width=\"1.6\" "
                                "stroke-linecap=\"round\" stroke-linejoin=\"round\"",
                                curve.color));
  }

  void DrawLimit() {
    const double y = Y(kAcquireP99LimitMs);
    svg_.Line(kLeft, y, kRight, y, "stroke=\"#cc0000\" stroke-width=\"1.2\"");
    svg_.Text(kLeft - 8, y + 4, "end", "#cc0000", fmt::format("{} ms", kAcquireP99LimitMs));
  }

  void DrawFaults() {
    double last = -kWidth;
    int row = 0;
    for (const CapacityFault& fault : report_.faults) {
      const double x = X(std::clamp(fault.at_s, 0.0, seconds_));
      row = x - last < kLabelWidth ? 1 - row : 0;
      last = x;
      const double label = kTop - 10 - 16.0 * row;
      svg_.Line(x, label - 10, x, kBottom, "stroke=\"#555555\" stroke-dasharray=\"5 4\"");
      const bool left = x + kLabelWidth > kRight;
      svg_.Text(left ? x - 6 : x + 6, label, left ? "end" : "start", "#333",
                fmt::format("{:.0f} s: {}", fault.at_s, fault.what));
    }
  }

  void DrawLegend() {
    double x = kLeft;
    const double y = kHeight - 18;
    for (auto curve = std::rbegin(kCurves); curve != std::rend(kCurves); ++curve, x += 90) {
      svg_.Line(x, y - 4, x + 24, y - 4,
                fmt::format("stroke=\"{}\" stroke-width=\"2.4\"", curve->color));
      svg_.Text(x + 30, y, "start", "#000", curve->name);
    }
    svg_.Line(x, y - 4, x + 24, y - 4, "stroke=\"#cc0000\" stroke-width=\"1.2\"");
    svg_.Text(x + 30, y, "start", "#000", "limit of p99 over the run");
    svg_.Text(kRight, y, "end", "#000", "time since the begin of the measurement");
  }

  const CapacityReport& report_;
  const double seconds_;
  plot::Svg svg_{kWidth, kHeight, 13};
};

}  // namespace

std::string ToPlot(const CapacityReport& report) {
  return Plot(report).Draw();
}

}  // namespace holdfast::bench
