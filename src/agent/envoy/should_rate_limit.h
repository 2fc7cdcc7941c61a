// Envoy's rate limit service, as a method for the agent's gRPC listener.
#pragma once

#include <functional>
#include <memory>

#include "agent/envoy/rules.h"
#include "agent/quota/grpc_front.h"
#include "service/limits/price.h"

namespace holdfast::envoy {

inline constexpr const char* kShouldRateLimit =
    "/envoy.service.ratelimit.v3.RateLimitService/ShouldRateLimit";

// Returns the rules that apply at the moment. It is called for each request, and never returns
// null.
using RulesSource = std::function<std::shared_ptr<const Rules>()>;

// Returns the method. While the rules have no domain every call fails, so that forgetting --rules
// admits nothing. `limiter` must outlive the method.
agent::GrpcFront::Method ShouldRateLimit(RulesSource source, limits::Limiter& limiter);

}  // namespace holdfast::envoy
