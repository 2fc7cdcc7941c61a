// Prints the rows of lock_targets as a table, and draws them as a chart.
#include <algorithm>

#include <fmt/core.h>

#include "common/plot/chart.h"
#include "lock_targets.h"

namespace holdfast::bench {
namespace {

using Better = TargetRow::Better;

// Returns nothing if the target depends on a baseline that was not measured.
std::optional<double> TargetOf(const TargetRow& row) {
  if (row.target_factor.has_value() && !row.baseline.values.empty()) {
    return *row.target_factor * row.baseline.Median();
  }
  return row.target;
}

// Returns 1 for a value that just meets the target, and more for a better one.
double Attainment(const TargetRow& row, double value, double target) {
  return row.better == Better::kHigher ? value / target : target / value;
}

double JudgedValue(const TargetRow& row, const Samples& samples) {
  const auto [least, most] = std::ranges::minmax(samples.values);
  return !row.every_run_must_meet ? samples.Median() : row.better == Better::kHigher ? least : most;
}

std::string Number(double value) {
  return fmt::format("{:.{}f}", value, value < 10 ? 2 : 0);
}

std::string Cell(const Samples& samples, const char* unit) {
  if (samples.values.empty()) {
    return {};
  }
  const auto [least, most] = std::ranges::minmax(samples.values);
  return fmt::format("{}{} ({}–{})", Number(samples.Median()), unit, Number(least), Number(most));
}

}  // namespace

void PrintTargets(const TargetRows& rows) {
  PrintTableHead("Targets", {"figure", "baseline", "now", "target", "result", "bound"});
  for (const TargetRow& row : rows) {
    const std::optional<double> target = TargetOf(row);
    const char* result = !target.has_value() ? "needs --baseline"
                         : Attainment(row, JudgedValue(row, row.now), *target) >= 1 ? "met"
                                                                                    : "MISSED";
    const std::string bound =
        row.bound.values.empty() ? ""
                                 : fmt::format("{}: {}", Cell(row.bound, row.unit), row.bound_name);
    fmt::print("| {} | {} | {} | {} | {} | {} |\n", row.name, Cell(row.baseline, row.unit),
               Cell(row.now, row.unit), target.has_value() ? Number(*target) + row.unit : "",
               result, bound);
  }
}

std::string ChartOfTargets(const TargetRows& rows) {
  constexpr double kShownMax = 2;
  constexpr plot::Style kMet{plot::Shape::kBar, plot::kGreen};
  constexpr plot::Style kMissed{plot::Shape::kBar, plot::kOrange};
  constexpr plot::Style kBaseline{plot::Shape::kBar, "#8a8a8a"};
  plot::Timeline bars;
  for (const TargetRow& row : rows) {
    const std::optional<double> target = TargetOf(row);
    if (!target.has_value()) {
      continue;
    }
    const auto add = [&](const std::string& label, plot::Style style, double value) {
      bars.rows.push_back(
          {label, {{style, 0, Attainment(row, value, *target), Number(value) + row.unit}}});
    };
    const double value = JudgedValue(row, row.now);
    add(row.name, Attainment(row, value, *target) >= 1 ? kMet : kMissed, value);
    if (!row.baseline.values.empty()) {
      add("", kBaseline, JudgedValue(row, row.baseline));
    }
  }
  plot::Axis axis{.max = kShownMax};
  for (const double tick : {0.0, 0.5, 1.0, 1.5, kShownMax}) {
    axis.ticks.push_back({tick, plot::FormatNumber(tick)});
  }
  return plot::RenderChart(
      {.title = "Locks against their targets",
       .subtitle = "Each bar shows its figure. A longer bar is better.",
       .legend = {{kMet, "target met"}, {kMissed, "target missed"}, {kBaseline, "baseline"}},
       .panels = {std::move(bars)},
       .markers = {{1, "target"}},
       .x_axis = axis,
       .x_caption = "multiple of the target, or its inverse where less is better (cut off at 2)",
       .width = 960});
}

}  // namespace holdfast::bench
