// What the server measures about itself, in the text format of Prometheus.
// docs/reference/metrics.md lists every name; a test compares.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "service/engine/runner.h"
#include "service/observe/central_usage.h"
#include "service/observe/front_load.h"

namespace holdfast::v1 {
class GetStatusResponse;
}

namespace holdfast::observe {

class Telemetry;

struct MetricsSources {
  const v1::GetStatusResponse& status;
  const engine::RunnerStats& stats;
  std::size_t watchers = 0;  // subscriptions of all fronts
  const std::vector<FrontLoad>& fronts;
  const Telemetry& telemetry;
  CentralUsage::PoolFilter may_see_pool;
};

std::string MetricsText(const MetricsSources& sources);

}  // namespace holdfast::observe
