// Envoy's rate limit service, as a method for the agent's gRPC listener.
#pragma once

#include <optional>

#include "agent/envoy/rules.h"
#include "agent/quota/grpc_front.h"
#include "agent/quota/price_list.h"

namespace holdfast::envoy {

inline constexpr const char* kShouldRateLimit =
    "/envoy.service.ratelimit.v3.RateLimitService/ShouldRateLimit";

// Returns the method. Without rules every call fails, so that forgetting --rules admits nothing.
agent::GrpcFront::Method ShouldRateLimit(std::optional<Rules> rules, agent::TakeFunction take);

}  // namespace holdfast::envoy
