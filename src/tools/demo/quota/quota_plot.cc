#include "tools/demo/quota/quota_plot.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "common/plot/chart.h"
#include "tools/demo/demo_runner.h"

namespace holdfast::demo {
namespace {

constexpr plot::Style kOfferedStyle{plot::Shape::kArea, plot::kLightGrey};
constexpr plot::Style kAdmittedStyle{plot::Shape::kLine, plot::kBlue};
constexpr plot::Style kLeasedStyle{plot::Shape::kDashedLine, plot::kOrange};
constexpr plot::Style kLimitStyle{plot::Shape::kLine, plot::kRed};

std::vector<double> ToTokens(const std::vector<MilliTokens>& rates) {
  std::vector<double> tokens;
  tokens.reserve(rates.size());
  for (const MilliTokens rate : rates) {
    tokens.push_back(static_cast<double>(rate) / kOneToken);
  }
  return tokens;
}

// Returns all regions as one, whose "leased" rate is the limit.
QuotaCurves::Region SumOverRegions(const QuotaCurves& curves) {
  const std::vector<MilliTokens> zeros(curves.limit.size());
  QuotaCurves::Region sum{"all regions", zeros, zeros, curves.limit};
  for (const QuotaCurves::Region& region : curves.regions) {
    for (std::size_t i = 0; i < zeros.size(); ++i) {
      sum.offered[i] += region.offered.at(i);
      sum.admitted[i] += region.admitted.at(i);
    }
  }
  return sum;
}

plot::Graph MakeRateGraph(std::string title, const QuotaCurves::Region& region,
                          const plot::Style& leased_style, double step) {
  // This line passes through the middle of each step.
  plot::Series admitted{kAdmittedStyle};
  for (const double rate : ToTokens(region.admitted)) {
    admitted.points.push_back({(static_cast<double>(admitted.points.size()) + 0.5) * step, rate});
  }
  return {.title = std::move(title),
          .series = {{kOfferedStyle, plot::StepPoints(ToTokens(region.offered), step)},
                     {leased_style, plot::StepPoints(ToTokens(region.leased), step)},
                     std::move(admitted)}};
}

}  // namespace

std::string ToPlot(const QuotaCurves& curves) {
  const double step = ToSeconds(curves.step);
  plot::Chart chart{
      .title = curves.title,
      .subtitle = "tokens per second",
      .legend = {{kOfferedStyle, "requested"},
                 {kAdmittedStyle, "admitted"},
                 {kLeasedStyle, "leased to the region"},
                 {kLimitStyle, "limit in force"}},
      .x_axis = plot::SecondsAxis(0, step * static_cast<double>(curves.limit.size()))};
  plot::Graph total = MakeRateGraph("all regions", SumOverRegions(curves), kLimitStyle, step);
  total.y_axis = plot::LinearAxis(std::max(plot::HighestValue(total), 1.0));
  chart.panels.emplace_back(std::move(total));

  // The regions share one scale, so that they can be compared.
  std::vector<plot::Graph> graphs;
  double highest = 1;
  for (const QuotaCurves::Region& region : curves.regions) {
    graphs.push_back(MakeRateGraph("region " + region.name, region, kLeasedStyle, step));
    highest = std::max(highest, plot::HighestValue(graphs.back()));
  }
  for (plot::Graph& graph : graphs) {
    graph.y_axis = plot::LinearAxis(highest);
    chart.panels.emplace_back(std::move(graph));
  }
  for (const QuotaCurves::Event& event : curves.events) {
    chart.markers.push_back({ToSeconds(event.at), event.text});
  }
  return plot::RenderChart(chart);
}

}  // namespace holdfast::demo
