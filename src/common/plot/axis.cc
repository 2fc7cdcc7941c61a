#include "common/plot/axis.h"

#include <algorithm>
#include <cmath>

#include <fmt/core.h>

#include "common/base/check.h"

namespace holdfast::plot {
namespace {

constexpr int kMaxValueSteps = 5;
constexpr int kMaxTimeSteps = 14;
constexpr double kHeadroom = 1.05;

}  // namespace

double Axis::FractionOf(double value) const {
  HF_CHECK(min < max && (min > 0 || !logarithmic), "an axis has a valid range");
  value = std::clamp(value, min, max);
  return logarithmic ? std::log(value / min) / std::log(max / min) : (value - min) / (max - min);
}

Axis LinearAxis(double highest) {
  Axis axis{.min = 0, .max = highest * kHeadroom};
  const double step = RoundStep(highest, kMaxValueSteps);
  for (int i = 0; i * step <= axis.max; ++i) {
    axis.ticks.push_back({i * step, FormatNumber(i * step)});
  }
  return axis;
}

Axis LatencyAxis(double min_ms, double max_ms) {
  HF_CHECK(min_ms > 0, "a logarithmic axis begins above zero");
  Axis axis{.min = min_ms, .max = max_ms, .logarithmic = true};
  for (int power = static_cast<int>(std::ceil(std::log10(min_ms))); std::pow(10, power) <= max_ms;
       ++power) {
    const double ms = std::pow(10, power);
    axis.ticks.push_back(
        {ms, ms < 1000 ? FormatNumber(ms) + " ms" : FormatNumber(ms / 1000) + " s"});
  }
  return axis;
}

Axis SecondsAxis(double begin, double end) {
  Axis axis{.min = begin, .max = end > begin ? end : begin + 1};
  const double step = RoundStep(axis.max - axis.min, kMaxTimeSteps);
  const double first = std::ceil(axis.min / step);
  for (int i = 0; (first + i) * step <= axis.max; ++i) {
    const double second = (first + i) * step;
    axis.ticks.push_back({second, FormatNumber(second) + " s"});
  }
  return axis;
}

double RoundStep(double length, int max_steps) {
  HF_CHECK(length > 0 && max_steps > 0, "only a positive length can be divided into steps");
  const double shortest = length / max_steps;
  const double power = std::pow(10, std::floor(std::log10(shortest)));
  for (const double factor : {1.0, 2.0, 5.0}) {
    if (factor * power >= shortest) {
      return factor * power;
    }
  }
  return 10 * power;
}

std::string FormatNumber(double number) {
  if (number != std::floor(number)) {
    return fmt::format("{:g}", number);
  }
  std::string digits = fmt::format("{:.0f}", std::abs(number));
  for (std::size_t at = digits.size(); at > 3; at -= 3) {
    digits.insert(at - 3, ",");
  }
  return number < 0 ? "-" + digits : digits;
}

}  // namespace holdfast::plot
