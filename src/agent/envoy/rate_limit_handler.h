// The logic of Envoy's ShouldRateLimit call, independent of gRPC. It finds the rule for each
// descriptor of a request, charges the rules' pools, and reports the result. Either all pools are
// charged or none is.
#pragma once

#include "agent/envoy/rules.h"
#include "agent/quota/price_list.h"
#include "holdfast/result.h"

namespace envoy::service::ratelimit::v3 {
class RateLimitRequest;
class RateLimitResponse;
}  // namespace envoy::service::ratelimit::v3

namespace holdfast::envoy {

// Handles one request. `jitter`, from 0 to 1, spreads the retry-after header. Fails with
// kInvalidArgument for a request without a domain or descriptors, and with any error from `take`.
Status HandleRateLimitRequest(const ::envoy::service::ratelimit::v3::RateLimitRequest& request,
                              const Rules& rules, const agent::TakeFunction& take, double jitter,
                              ::envoy::service::ratelimit::v3::RateLimitResponse& response);

}  // namespace holdfast::envoy
