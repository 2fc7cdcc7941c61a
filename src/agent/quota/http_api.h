// The HTTP API of an agent, independent of sockets:
//
//   POST /v1/allow, GET /v1/check    rate limit decisions (service/front/http/limit_request.h)
//   GET  /metrics                    for Prometheus
//   GET  /healthz, /readyz           for health checks
#pragma once

#include <functional>
#include <string>

#include "common/http/async_handler.h"
#include "holdfast/result.h"
#include "service/limits/price.h"

namespace holdfast::agent {

// What the API needs from the agent. The functions are called on the thread of a listener.
struct HttpApi {
  // It must outlive the handler, and is null if the agent does not serve quota.
  limits::Limiter* limiter = nullptr;
  std::function<std::string()> metrics;
  std::function<Status()> check_health;
  std::function<Status()> check_ready;
  // The namespace of the limiter's pools.
  std::string name_space = "default";
};

http::AsyncHandler MakeHttpHandler(HttpApi api);

}  // namespace holdfast::agent
