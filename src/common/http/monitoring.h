// The paths for health, readiness and metrics, which are the same in every program.
// docs/reference/http.md describes them.
#pragma once

#include <string>
#include <string_view>
#include <utility>

#include "common/http/http_response.h"
#include "common/http/problem.h"
#include "holdfast/result.h"

namespace holdfast::http {

// Tells whether the process works. If it does not, a restart may help.
inline constexpr std::string_view kHealthPath = "/healthz";
// Tells whether the process should be sent requests now.
inline constexpr std::string_view kReadinessPath = "/readyz";
inline constexpr std::string_view kMetricsPath = "/metrics";

// Returns "ok", or the problem that `health` holds.
inline HttpResponse HealthResponse(const Status& health = {}) {
  return health.ok() ? TextResponse("ok\n") : ProblemResponse(health.error(), 503);
}

// Returns "ready", or the problem that `readiness` holds.
inline HttpResponse ReadinessResponse(const Status& readiness) {
  return readiness.ok() ? TextResponse("ready\n") : ProblemResponse(readiness.error(), 503);
}

// Returns metrics that are in Prometheus's text format.
inline HttpResponse MetricsResponse(std::string metrics) {
  return {.body = std::move(metrics), .content_type = "text/plain; version=0.0.4; charset=utf-8"};
}

}  // namespace holdfast::http
