// Draws the plot of `holdfast region demo`. Each region has one color in all panels.
#include <algorithm>
#include <iterator>
#include <utility>

#include <fmt/format.h>

#include "common/plot/chart.h"
#include "tools/demo/demo_runner.h"
#include "tools/demo/regions/region_fixture.h"
#include "tools/demo/regions/region_record.h"

namespace holdfast::demo {
namespace {

constexpr std::array kRegionColors{plot::kBlue, plot::kOrange};
constexpr plot::Style kRefusedStyle{plot::Shape::kThinBar, plot::kRed};
// Observations that are at most this far apart are drawn as one bar.
constexpr Duration kMaxGapInBar = Millis(450);

plot::Style StyleOf(int region, plot::Shape shape) {
  return {shape, kRegionColors.at(static_cast<std::size_t>(region))};
}

void AddBars(plot::Timeline::Row& row, const plot::Style& style, std::vector<Duration> times) {
  std::sort(times.begin(), times.end());
  for (auto first = times.begin(); first != times.end();) {
    auto last = std::adjacent_find(first, times.end(),
                                   [](Duration a, Duration b) { return b - a > kMaxGapInBar; });
    last = last == times.end() ? std::prev(last) : last;
    row.spans.push_back({style, ToSeconds(*first), ToSeconds(*last)});
    first = std::next(last);
  }
}

plot::Graph MakeLatencyGraph(const RegionHistory& history, std::size_t domain) {
  plot::Graph graph{.title = fmt::format("Acquire latency in {}.equities, by the client's region",
                                         kDemoDomains[domain]),
                    .y_axis = plot::LatencyAxis(1, 3000)};
  for (int region = 0; region < kRegionCount; ++region) {
    graph.series.push_back({StyleOf(region, plot::Shape::kDots)});
  }
  for (const Probe& probe : history.probes) {
    if (probe.domain == domain && probe.served_by >= 0) {
      graph.series[static_cast<std::size_t>(probe.region)].points.push_back(
          {ToSeconds(probe.at + probe.latency), 1000 * ToSeconds(probe.latency)});
    }
  }
  return graph;
}

plot::Timeline::Row MakeOwnerRow(const RegionHistory& history, std::size_t domain) {
  plot::Timeline::Row row{kDemoDomains[domain]};
  for (int region = 0; region < kRegionCount; ++region) {
    std::vector<Duration> served;
    for (const Probe& probe : history.probes) {
      if (probe.domain == domain && probe.served_by == region) {
        served.push_back(probe.at + probe.latency);
      }
    }
    AddBars(row, StyleOf(region, plot::Shape::kBar), std::move(served));
  }
  return row;
}

plot::Timeline::Row MakeLeaderRow(const RegionHistory& history, std::size_t asset) {
  std::array<std::vector<Duration>, kDemoRegions.size()> accepted;
  std::vector<Duration> refused;
  for (const Trade& trade : history.trades) {
    if (trade.asset == asset) {
      (trade.accepted ? accepted[static_cast<std::size_t>(trade.region)] : refused)
          .push_back(trade.at);
    }
  }
  plot::Timeline::Row row{kAssets[asset].name};
  for (int region = 0; region < kRegionCount; ++region) {
    AddBars(row, StyleOf(region, plot::Shape::kBar), accepted[static_cast<std::size_t>(region)]);
  }
  AddBars(row, kRefusedStyle, std::move(refused));
  return row;
}

plot::Axis MakeTimeAxis(const std::vector<Probe>& probes) {
  Duration begin = probes.empty() ? Duration{} : probes.front().at;
  Duration end = begin;
  for (const Probe& probe : probes) {
    begin = std::min(begin, probe.at);
    end = std::max(end, probe.at + probe.latency);
  }
  return plot::SecondsAxis(ToSeconds(begin), ToSeconds(end));
}

}  // namespace

std::string ToPlot(const RegionHistory& history, const std::string& title) {
  plot::Chart chart{.title = title, .x_axis = MakeTimeAxis(history.probes)};
  for (int region = 0; region < kRegionCount; ++region) {
    chart.legend.push_back({StyleOf(region, plot::Shape::kBar), RegionName(region)});
  }
  chart.legend.push_back({kRefusedStyle, "rejected trades"});
  plot::Timeline owners{"Region that serves the domain"};
  for (std::size_t domain = 0; domain < kDemoDomains.size(); ++domain) {
    chart.panels.emplace_back(MakeLatencyGraph(history, domain));
    owners.rows.push_back(MakeOwnerRow(history, domain));
  }
  plot::Timeline leaders{"Trades accepted by the engine, by the trader's region"};
  for (std::size_t asset = 0; asset < kAssets.size(); ++asset) {
    leaders.rows.push_back(MakeLeaderRow(history, asset));
  }
  chart.panels.emplace_back(std::move(owners));
  chart.panels.emplace_back(std::move(leaders));
  for (const auto& [at, text] : history.events) {
    chart.markers.push_back({ToSeconds(at), text});
  }
  return plot::RenderChart(chart);
}

}  // namespace holdfast::demo
