// Draws the result of `holdfast quota simulate`: the offered, admitted and leased rates, for all
// regions together and for each region.
#include <algorithm>
#include <array>
#include <cmath>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "common/plot/chart.h"
#include "tools/quota_sim/replay.h"

namespace holdfast::quota_sim {
namespace {

constexpr int kMaxTimeSteps = 10;

constexpr plot::Style kOfferedStyle{plot::Shape::kArea, "#e8a0a0"};
constexpr plot::Style kAdmittedStyle{plot::Shape::kArea, "#7aa6dc"};
constexpr plot::Style kLeasedStyle{plot::Shape::kLine, plot::kDarkGrey};
constexpr plot::Style kLimitStyle{plot::Shape::kDashedLine, "#b06000"};

double ToTokens(MilliTokens amount) {
  return static_cast<double>(amount) / kOneToken;
}

// Each of the `points` holds the sums over `point_seconds`. The graph shows them as rates.
plot::Graph MakeRateGraph(const std::string& name, const ReplayTotals& served,
                          const std::vector<Point>& points, double point_seconds) {
  const auto rates_of = [&](MilliTokens Point::*amount) {
    std::vector<double> rates;
    rates.reserve(points.size());
    for (const Point& point : points) {
      rates.push_back(ToTokens(point.*amount) / point_seconds);
    }
    return plot::StepPoints(rates, point_seconds);
  };
  return {.title = fmt::format("{}: {} offered, {} refused", name,
                               plot::FormatNumber(std::round(ToTokens(served.asked))),
                               plot::FormatNumber(std::round(ToTokens(served.refused())))),
          .series = {{kOfferedStyle, rates_of(&Point::asked)},
                     {kAdmittedStyle, rates_of(&Point::admitted)},
                     {kLeasedStyle, rates_of(&Point::leased)}},
          .height = 100};
}

std::vector<Point> SumOverRegions(const Replay& replay) {
  std::vector<Point> sum(replay.points.front().size());
  for (const std::vector<Point>& region : replay.points) {
    for (std::size_t i = 0; i < sum.size(); ++i) {
      sum[i].asked += region[i].asked;
      sum[i].admitted += region[i].admitted;
      sum[i].leased += region[i].leased;
    }
  }
  return sum;
}

// Formats a time as the demand file does, but only with the parts that differ between ticks.
std::string FormatTick(const Demand& demand, std::uint32_t second, std::int64_t step) {
  std::string text = demand.ShowSecond(second);
  if (demand.time == Demand::Time::kDate) {
    text = step >= 86'400 ? text.substr(5, 5) : text.substr(11, 8);
  }
  return demand.time != Demand::Time::kNumber && step % 60 == 0 ? text.substr(0, 5) : text;
}

// The ticks fall on round times of day, such as full minutes or hours.
plot::Axis MakeTimeAxis(const Demand& demand) {
  constexpr std::array<std::int64_t, 24> kSteps{
      1,    2,    5,     10,    15,    30,    60,     120,    300,    600,     900,     1800,
      3600, 7200, 14400, 21600, 43200, 86400, 172800, 345600, 864000, 2592000, 7776000, 31536000};
  const std::int64_t step = *std::find_if(kSteps.begin(), kSteps.end() - 1, [&](std::int64_t one) {
    return demand.seconds / one <= kMaxTimeSteps;
  });
  plot::Axis axis{.max = std::max<double>(demand.seconds, 1)};
  const std::int64_t first_tick = (demand.first + step - 1) / step * step;
  for (std::int64_t at = first_tick - demand.first; at <= demand.seconds; at += step) {
    axis.ticks.push_back(
        {static_cast<double>(at), FormatTick(demand, static_cast<std::uint32_t>(at), step)});
  }
  return axis;
}

}  // namespace

std::string ToPlot(const PlotLabels& labels, const Demand& demand, const Replay& replay) {
  const bool several = labels.regions.size() > 1;
  std::vector<plot::Graph> graphs{MakeRateGraph(several ? "all regions" : labels.regions.front(),
                                                replay.all, SumOverRegions(replay),
                                                replay.point_seconds)};
  for (std::size_t i = 0; several && i < labels.regions.size(); ++i) {
    graphs.push_back(MakeRateGraph(labels.regions[i], replay.regions[i], replay.points[i],
                                   replay.point_seconds));
  }
  plot::Chart chart{
      .title = fmt::format("{}: {:.1f} % refused", labels.limit,
                           100 * static_cast<double>(replay.all.refused()) /
                               static_cast<double>(std::max<MilliTokens>(replay.all.asked, 1))),
      .subtitle = replay.point_seconds == 1 ? "requests per second"
                                            : fmt::format("requests per second, averaged over {} s",
                                                          replay.point_seconds),
      .legend = {{kOfferedStyle, "offered (the excess is refused)"}, {kAdmittedStyle, "admitted"}},
      .x_axis = MakeTimeAxis(demand),
      .x_caption = demand.time == Demand::Time::kNumber ? "second of the file"
                                                        : "starts at " + demand.ShowSecond(0),
      .width = 1200};
  if (labels.leased_rate.has_value()) {
    graphs.front().thresholds.push_back({kLimitStyle, ToTokens(*labels.leased_rate)});
    chart.legend.push_back({kLeasedStyle, "leased rate"});
    chart.legend.push_back({kLimitStyle, "limit"});
  }
  for (plot::Graph& graph : graphs) {
    if (!labels.leased_rate.has_value()) {
      graph.series.pop_back();
    }
    graph.y_axis = plot::LinearAxis(std::max(plot::HighestValue(graph), 0.001));
    chart.panels.emplace_back(std::move(graph));
  }
  return plot::RenderChart(chart);
}

std::string ToPlot(const core::PoolSpec& spec, const Demand& demand, const Replay& replay) {
  PlotLabels labels{.limit = fmt::format("{} requests per second with a burst of {}",
                                         plot::FormatNumber(ToTokens(spec.limit.rate)),
                                         plot::FormatNumber(ToTokens(spec.limit.burst))),
                    .regions = {},
                    .leased_rate = spec.limit.rate};
  for (const core::PoolRegion& region : spec.regions) {
    labels.regions.push_back(region.name);
  }
  return ToPlot(labels, demand, replay);
}

}  // namespace holdfast::quota_sim
