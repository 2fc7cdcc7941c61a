// The gauges and counters of a front, for metrics.
#pragma once

#include <cstddef>
#include <functional>
#include <vector>

#include "service/observe/request_meter.h"

namespace holdfast::observe {

// What is open at the moment. Each gauge must return to 0 when the clients are gone.
struct FrontCounters {
  std::size_t calls = 0;     // Admitted calls of any kind.
  std::size_t streams = 0;   // Streams of the gRPC method Operations.
  std::size_t watches = 0;   // Watches, including observers of elections.
  std::size_t requests = 0;  // Requests that are in the engine.
};

struct FrontLoad {
  const char* front = "";
  FrontCounters counters;
  const RequestMeter* meter = nullptr;
};
using FrontLoads = std::function<std::vector<FrontLoad>()>;

}  // namespace holdfast::observe
