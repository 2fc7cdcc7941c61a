// What a front has open and has counted, for metrics.
#pragma once

#include <cstddef>
#include <functional>
#include <vector>

#include "service/observe/request_meter.h"

namespace holdfast::observe {

// What is open at the moment. Everything must come back to 0 when the clients are gone.
struct FrontCounters {
  std::size_t calls = 0;     // admitted, of any kind
  std::size_t streams = 0;   // of Operations
  std::size_t watches = 0;   // and observers of elections
  std::size_t requests = 0;  // in the engine
};

struct FrontLoad {
  const char* front = "";
  FrontCounters counters;
  const RequestMeter* meter = nullptr;
};
using FrontLoads = std::function<std::vector<FrontLoad>()>;

}  // namespace holdfast::observe
