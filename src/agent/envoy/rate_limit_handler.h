// The logic of Envoy's ShouldRateLimit call, independent of gRPC. It finds the rule for each
// descriptor of a request, asks the limiter about the rules' pools, and reports the result.
#pragma once

#include <functional>
#include <memory>

#include "agent/envoy/rules.h"
#include "holdfast/result.h"
#include "service/limits/price.h"

namespace envoy::service::ratelimit::v3 {
class RateLimitRequest;
class RateLimitResponse;
}  // namespace envoy::service::ratelimit::v3

namespace holdfast::envoy {

using ResponseCallback =
    std::function<void(Result<::envoy::service::ratelimit::v3::RateLimitResponse>)>;

// Handles one request without blocking. `jitter`, from 0 to 1, spreads the retry-after header.
// `done` is called once, possibly on a thread of the limiter. It gets kInvalidArgument for a
// malformed request, kUnavailable if the result depends on a decision that the service has not made
// by `deadline`, and any error of the limiter unless a rule refuses the request.
void HandleRateLimitRequest(const ::envoy::service::ratelimit::v3::RateLimitRequest& request,
                            std::shared_ptr<const Rules> rules, limits::Limiter& limiter,
                            BootTime deadline, double jitter, ResponseCallback done);

}  // namespace holdfast::envoy
