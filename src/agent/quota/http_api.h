// The HTTP API of a quota agent, independent of sockets:
//
//   POST /v1/allow {"pool": "api", "cost": 1}    for programs
//   GET  /v1/check?pool=api&cost=1               for reverse proxies; the response has no body
//   GET  /metrics                                for Prometheus
//   GET  /healthz                                for health checks
//
// On /v1/check, `refuse=403` sets the status of a refusal, for proxies that forward no other. A
// proxy may also pass the pool in X-Holdfast-Pool and the cost in X-Holdfast-Cost. These headers
// are ignored if the query names a pool, since many proxies forward their own clients' headers.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "common/base/quota_size.h"
#include "common/http/http_response.h"
#include "holdfast/result.h"

namespace holdfast::agent {

// The parts of an HTTP request that the API reads.
struct HttpApiRequest {
  std::string method;
  std::string target;
  std::string content_type;
  std::string pool_header;
  std::string cost_header;
  std::string body;
};

struct TokenRequest {
  std::string pool;
  MilliTokens cost = kOneToken;
};
// Validates a pool name and parses a cost in tokens. An empty cost means one token.
Result<TokenRequest> ParseTokenRequest(const std::string& pool, const std::string& cost);

// Takes the tokens, and returns the response of /v1/allow.
using DecideFunction = std::function<http::HttpResponse(const std::string& pool, MilliTokens cost)>;

// Returns the body of /metrics.
using MetricsFunction = std::function<std::string()>;

http::HttpResponse HandleHttpApiRequest(const HttpApiRequest& request, const DecideFunction& decide,
                                        const MetricsFunction& metrics);

}  // namespace holdfast::agent
