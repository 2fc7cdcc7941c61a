// The plot of `holdfast-orders demo`: requests, unfinished operations and outbox lag over time.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "orders/core/backlog.h"

namespace holdfast::orders {

// What the demo has measured. Times are seconds since its start.
struct DemoSamples {
  struct Sample {
    double seconds = 0;
    std::int64_t finished = 0;  // The requests so far whose caller has seen a final state.

    std::int64_t retries = 0;
    Backlog status;  // The last response of /v1/status.
  };
  // A period from a kill -9 until the process was ready again.
  struct Outage {
    double from = 0;
    double to = 0;
    bool is_mirror = false;  // If it is false, the process was the service.
  };
  std::vector<Sample> samples;
  std::vector<Outage> outages;
};

// Returns the plot as SVG.
std::string ToPlot(const DemoSamples& measured, const std::string& title);

}  // namespace holdfast::orders
