// The gRPC method Allow (holdfast/v1/agent.proto), with which a program takes tokens from one or
// more limits of any mode. The code is independent of gRPC.
#pragma once

#include "agent/quota/grpc_front.h"
#include "service/limits/price.h"

namespace holdfast::agent {

inline constexpr const char* kAllow = "/holdfast.v1.Agent/Allow";

// Returns the method for a GrpcFront. `limiter` must outlive it. A refusal is a successful call,
// and a mistake of the caller, such as a missing key, is kInvalidArgument.
GrpcFront::Method Allow(limits::Limiter& limiter);

}  // namespace holdfast::agent
