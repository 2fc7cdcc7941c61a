// The gRPC method Allow (holdfast/v1/agent.proto), with which a program takes tokens from one or
// more pools. The code is independent of gRPC.
#pragma once

#include "agent/quota/grpc_front.h"
#include "agent/quota/price_list.h"

namespace holdfast::v1 {
class AllowRequest;
class AllowResponse;
}  // namespace holdfast::v1

namespace holdfast::agent {

inline constexpr const char* kAllow = "/holdfast.v1.Agent/Allow";
// Returns the method for a GrpcFront.
GrpcFront::Method Allow(TakeFunction take);

// Handles one request. Fails with kInvalidArgument for a bad pool name or cost, including a cost
// above the pool's burst.
Status HandleAllow(const v1::AllowRequest& request, const TakeFunction& take,
                   v1::AllowResponse& response);

}  // namespace holdfast::agent
