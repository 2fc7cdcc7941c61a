// A replay as a plot: what was offered, admitted and leased, for all together and in each region.
#include <algorithm>
#include <array>
#include <cmath>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>

#include "common/plot/svg.h"
#include "tools/quota_sim/replay.h"

namespace holdfast::quota_sim {
namespace {

constexpr double kPlotWidth = 1200;
constexpr double kPlotLeft = 84;
constexpr double kPlotRight = kPlotWidth - 44;
constexpr double kHead = 78;
constexpr double kPanel = 128;  // its graph, and a gap with its name
constexpr double kGap = 34;
constexpr double kFoot = 50;
constexpr int kTimesMost = 10;

constexpr const char* kOffered = "#e8a0a0";
constexpr const char* kAdmitted = "#7aa6dc";
constexpr const char* kLeased = "#333333";
constexpr const char* kLimit = "#b06000";

std::string Grouped(double number) {
  if (number != std::floor(number)) {
    return fmt::format("{:g}", number);
  }
  std::string text = fmt::format("{:.0f}", number);
  for (std::size_t at = text.size(); at > 3; at -= 3) {
    text.insert(at - 3, ",");
  }
  return text;
}

class ReplayPlot {
 public:
  ReplayPlot(const core::PoolSpec& spec, const Demand& demand, const Replay& replay)
      : spec_(spec),
        demand_(demand),
        replay_(replay),
        svg_(kPlotWidth, kHead + kPanel * static_cast<double>(spec.regions.size() + 1) + kFoot,
             13) {}

  std::string Draw() {
    DrawHead();
    std::vector<Point> all(replay_.points.front().size());
    for (const std::vector<Point>& region : replay_.points) {
      for (std::size_t i = 0; i < all.size(); ++i) {
        all[i].asked += region[i].asked;
        all[i].admitted += region[i].admitted;
        all[i].leased += region[i].leased;
      }
    }
    double top = kHead;
    const bool several = spec_.regions.size() > 1;
    DrawPanel(top, several ? "all regions" : spec_.regions.front().name, replay_.all, all, true);
    for (std::size_t i = 0; several && i < spec_.regions.size(); ++i) {
      top += kPanel;
      DrawPanel(top, spec_.regions[i].name, replay_.regions[i], replay_.points[i], false);
    }
    DrawTimes(top + kPanel);
    return svg_.Finish();
  }

 private:
  double X(double second) const {
    return kPlotLeft + (kPlotRight - kPlotLeft) * second / demand_.seconds;
  }
  // Requests in a second.
  double PerSecond(MilliTokens tokens) const {
    return static_cast<double>(tokens) / kOneToken / replay_.point_seconds;
  }

  void DrawHead() {
    svg_.Text(kPlotLeft, 26, "start", "#000",
              fmt::format("{} requests a second with a burst of {}: {:.1f} % refused",
                          Grouped(static_cast<double>(spec_.limit.rate) / kOneToken),
                          Grouped(static_cast<double>(spec_.limit.burst) / kOneToken),
                          100 * static_cast<double>(replay_.all.refused()) /
                              static_cast<double>(std::max<MilliTokens>(replay_.all.asked, 1))));
    double x = kPlotLeft;
    for (const auto& [name, color] : {std::pair("offered; what shows is refused", kOffered),
                                      std::pair("admitted", kAdmitted)}) {
      svg_.Box(x, 39, 14, 12, fmt::format("fill=\"{}\"", color));
      svg_.Text(x + 20, 50, "start", "#000", name);
      x += 250;
    }
    x -= 140;
    for (const auto& [name, style] :
         {std::pair("leased rate", LeasedStyle()), std::pair("limit", LimitStyle())}) {
      svg_.Line(x, 45, x + 24, 45, style);
      svg_.Text(x + 30, 50, "start", "#000", name);
      x += 130;
    }
    svg_.Text(kPlotRight, 50, "end", "#555",
              replay_.point_seconds == 1
                  ? "requests in each second"
                  : fmt::format("requests a second, each {} s", replay_.point_seconds));
  }
  static std::string LeasedStyle() {
    return fmt::format("fill=\"none\" stroke=\"{}\" stroke-width=\"1.4\"", kLeased);
  }
  static std::string LimitStyle() {
    return fmt::format("stroke=\"{}\" stroke-width=\"1.2\" stroke-dasharray=\"6 4\"", kLimit);
  }

  void DrawPanel(double top, const std::string& name, const ReplayTotals& served,
                 const std::vector<Point>& points, bool all) {
    const double bottom = top + kPanel;
    const double ceiling = top + kGap;
    double most = all ? static_cast<double>(spec_.limit.rate) / kOneToken : 0;
    for (const Point& point : points) {
      most = std::max({most, PerSecond(point.asked), PerSecond(point.leased)});
    }
    const double step = plot::RoundStep(std::max(most, 0.001), 4);
    const double scale = std::max(most, 0.001) * 1.04;
    const auto y = [&](double value) { return bottom - (bottom - ceiling) * value / scale; };
    svg_.Text(kPlotLeft, ceiling - 8, "start", "#000",
              fmt::format("{}: {} asked, {} refused", name, Count(served.asked),
                          Count(served.refused())));
    Area(points, &Point::asked, kOffered, bottom, y);
    Area(points, &Point::admitted, kAdmitted, bottom, y);
    for (int i = 0; i * step <= scale; ++i) {
      svg_.Line(kPlotLeft, y(i * step), kPlotRight, y(i * step),
                i == 0 ? "stroke=\"#000\"" : "stroke=\"#000\" stroke-opacity=\"0.12\"");
      svg_.Text(kPlotLeft - 8, y(i * step) + 4, "end", "#333", Grouped(i * step));
    }
    svg_.Path(Steps(points, &Point::leased, y), LeasedStyle());
    if (all) {
      const double limit = y(static_cast<double>(spec_.limit.rate) / kOneToken);
      svg_.Line(kPlotLeft, limit, kPlotRight, limit, LimitStyle());
    }
  }

  static std::string Count(MilliTokens tokens) {
    return Grouped(std::round(static_cast<double>(tokens) / kOneToken));
  }

  // The path goes along the top of each point.
  template <typename Y>
  std::string Steps(const std::vector<Point>& points, MilliTokens Point::*figure,
                    const Y& y) const {
    std::string path;
    for (std::size_t i = 0; i < points.size(); ++i) {
      const double until =
          std::min<double>(static_cast<double>(i + 1) * replay_.point_seconds, demand_.seconds);
      path += fmt::format("{}{:.1f} {:.1f} H{:.1f}", i == 0 ? "M" : " L",
                          X(static_cast<double>(i) * replay_.point_seconds),
                          y(PerSecond(points[i].*figure)), X(until));
    }
    return path;
  }
  template <typename Y>
  void Area(const std::vector<Point>& points, MilliTokens Point::*figure, const char* color,
            double bottom, const Y& y) {
    svg_.Path(fmt::format("{} V{:.1f} H{:.1f} Z", Steps(points, figure, y), bottom, kPlotLeft),
              fmt::format("fill=\"{}\"", color));
  }

  void DrawTimes(double bottom) {
    constexpr std::array<std::int64_t, 21> kSteps{
        1,    2,    5,    10,    15,    30,    60,    120,    300,    600,   900,
        1800, 3600, 7200, 14400, 21600, 43200, 86400, 172800, 345600, 864000};
    std::int64_t step = kSteps.back();
    for (auto at = kSteps.rbegin(); at != kSteps.rend(); ++at) {
      step = demand_.seconds / *at <= kTimesMost ? *at : step;
    }
    const std::int64_t begin = (demand_.first + step - 1) / step * step;
    for (std::int64_t at = begin - demand_.first; at <= demand_.seconds; at += step) {
      const double x = X(static_cast<double>(at));
      svg_.Line(x, bottom, x, bottom + 5, "stroke=\"#000\"");
      svg_.Text(x, bottom + 20, "middle", "#000", TimeAt(static_cast<std::uint32_t>(at), step));
    }
    svg_.Text(kPlotRight, bottom + 40, "end", "#555",
              demand_.time == Demand::Time::kNumber ? "second of the file"
                                                    : "begins at " + demand_.ShowSecond(0));
  }
  std::string TimeAt(std::uint32_t second, std::int64_t step) const {
    std::string text = demand_.ShowSecond(second);
    if (demand_.time == Demand::Time::kDate) {
      text = step >= 86'400 ? text.substr(5, 5) : text.substr(11, 8);
    }
    return demand_.time != Demand::Time::kNumber && step % 60 == 0 ? text.substr(0, 5) : text;
  }

  const core::PoolSpec& spec_;
  const Demand& demand_;
  const Replay& replay_;
  plot::Svg svg_;
};

}  // namespace

std::string ToPlot(const core::PoolSpec& spec, const Demand& demand, const Replay& replay) {
  return ReplayPlot(spec, demand, replay).Draw();
}

}  // namespace holdfast::quota_sim
