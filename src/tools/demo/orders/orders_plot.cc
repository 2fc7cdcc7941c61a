#include "tools/demo/orders/orders_plot.h"

#include <algorithm>
#include <utility>

#include "common/plot/chart.h"

namespace holdfast::orders {
namespace {

constexpr plot::Style kServiceOutageStyle{plot::Shape::kArea, "#f8d7d7"};
constexpr plot::Style kMirrorOutageStyle{plot::Shape::kArea, "#e4e4e4"};
// With a lower axis, the ticks would be fractions of an operation.
constexpr double kMinAxisHeight = 5;

struct Curve {
  const char* label;
  const char* color;
  std::int64_t (*value_of)(const DemoSamples::Sample&);
};

void AddGraph(plot::Chart& chart, const DemoSamples& measured, const char* title,
              const std::vector<Curve>& curves) {
  plot::Graph graph{.title = title, .height = 140};
  for (const Curve& curve : curves) {
    plot::Series series{{plot::Shape::kLine, curve.color}};
    for (const DemoSamples::Sample& sample : measured.samples) {
      series.points.push_back({sample.seconds, static_cast<double>(curve.value_of(sample))});
    }
    chart.legend.push_back({series.style, curve.label});
    graph.series.push_back(std::move(series));
  }
  for (const DemoSamples::Outage& outage : measured.outages) {
    graph.bands.push_back(
        {outage.is_mirror ? kMirrorOutageStyle : kServiceOutageStyle, outage.from, outage.to});
  }
  graph.y_axis = plot::LinearAxis(std::max(plot::HighestValue(graph), kMinAxisHeight));
  chart.panels.emplace_back(std::move(graph));
}

}  // namespace

std::string ToPlot(const DemoSamples& measured, const std::string& title) {
  using At = const DemoSamples::Sample&;
  plot::Chart chart{.title = title,
                    .x_axis = plot::SecondsAxis(
                        0, measured.samples.empty() ? 0 : measured.samples.back().seconds),
                    .width = 960};
  AddGraph(chart, measured, "Requests so far",
           {{"finished", plot::kBlue, [](At at) { return at.finished; }},
            {"retried", plot::kOrange, [](At at) { return at.retries; }}});
  AddGraph(chart, measured, "Unfinished operations",
           {{"PENDING", plot::kGreen, [](At at) { return at.status.pending; }},
            {"RECONCILING", plot::kPurple, [](At at) { return at.status.reconciling; }}});
  AddGraph(chart, measured, "Outbox lag, in milliseconds",
           {{"age of the oldest unsent event", plot::kDarkGrey,
             [](At at) { return at.status.lag_ms; }}});
  chart.legend.push_back({kServiceOutageStyle, "service and reconciler killed"});
  chart.legend.push_back({kMirrorOutageStyle, "mirror killed"});
  return plot::RenderChart(chart);
}

}  // namespace holdfast::orders
