// The metrics of the quota part of an agent. docs/reference/metrics.md lists them.
#pragma once

#include <string>

#include "agent/limiter/dispatcher.h"
#include "agent/limiter/memory_limits.h"
#include "client/library/quota_leases.h"

namespace holdfast::agent {

// Returns the metrics in the Prometheus text format. `leases` is null for an agent without a
// region, which then has no metrics about leases.
std::string FormatLimiterMetrics(const client::QuotaLeases* leases, const MemoryLimits& memory,
                                 const Dispatcher::Snapshot& dispatcher);

}  // namespace holdfast::agent
