// The axes of a chart: their range, and ticks at values that are easy to read.
#pragma once

#include <string>
#include <vector>

namespace holdfast::plot {

struct Axis {
  struct Tick {
    double value = 0;
    std::string label;
  };

  // Returns where `value` lies, from 0 at `min` to 1 at `max`. Values outside of the range are
  // clamped to it.
  double FractionOf(double value) const;

  double min = 0;  // It must be less than `max`, and positive on a logarithmic axis.
  double max = 1;
  bool logarithmic = false;
  std::vector<Tick> ticks = {};
};

// Returns a vertical axis from 0 to slightly above `highest`, which must be positive.
Axis LinearAxis(double highest);

// Returns a logarithmic axis of milliseconds, with a tick at each power of ten.
Axis LatencyAxis(double min_ms, double max_ms);

// Returns a horizontal axis of seconds. An empty range is widened to one second.
Axis SecondsAxis(double begin, double end);

// Returns the smallest step of the form 1, 2 or 5 times a power of ten that divides `length` into
// at most `max_steps` steps.
double RoundStep(double length, int max_steps);

// Formats a whole number with thousands separators, as in "12,500", and a fraction as in "0.25".
std::string FormatNumber(double number);

}  // namespace holdfast::plot
