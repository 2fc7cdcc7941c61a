// Envoy's rate limit service as a method of an agent's gRPC listener.
#pragma once

#include <optional>

#include "agent/envoy/rules.h"
#include "agent/quota/grpc_front.h"
#include "agent/quota/price_list.h"

namespace holdfast::envoy {

inline constexpr const char* kShouldRateLimit =
    "/envoy.service.ratelimit.v3.RateLimitService/ShouldRateLimit";

// Without rules every call fails: nothing must be admitted because somebody forgot them.
agent::GrpcFront::Method ShouldRateLimit(std::optional<Rules> rules, agent::Take take);

}  // namespace holdfast::envoy
