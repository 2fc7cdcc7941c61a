// What ShouldRateLimit answers, without gRPC: finds the rules for the descriptors of a request,
// asks their pools, and tells what they say. All pools pay, or none does.
#pragma once

#include "agent/envoy/rules.h"
#include "agent/quota/price_list.h"
#include "holdfast/result.h"

namespace envoy::service::ratelimit::v3 {
class RateLimitRequest;
class RateLimitResponse;
}  // namespace envoy::service::ratelimit::v3

namespace holdfast::envoy {

// `chance`, from 0 to 1: as for agent::RetryAfterSeconds. kInvalidArgument for a request without a
// domain or descriptors; what `take` fails with.
Status Answer(const ::envoy::service::ratelimit::v3::RateLimitRequest& request, const Rules& rules,
              const agent::Take& take, double chance,
              ::envoy::service::ratelimit::v3::RateLimitResponse& response);

}  // namespace holdfast::envoy
