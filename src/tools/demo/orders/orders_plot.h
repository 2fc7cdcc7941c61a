// The picture of a demonstration.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "orders/core/survey.h"

namespace holdfast::orders {

struct Course {
  struct Sample {
    double seconds = 0;
    std::int64_t told = 0;
    std::int64_t repeats = 0;
    Survey open;
  };
  struct Outage {
    double from = 0;
    double to = 0;
    std::string of;
  };
  std::vector<Sample> samples;  // at least one
  std::vector<Outage> outages;
};

std::string PlotOf(const Course& course, const std::string& headline);

}  // namespace holdfast::orders
