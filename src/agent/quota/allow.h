// What the gRPC method Allow answers (holdfast/v1/agent.proto), without gRPC.
#pragma once

#include "agent/quota/grpc_front.h"
#include "agent/quota/price_list.h"

namespace holdfast::v1 {
class AllowRequest;
class AllowResponse;
}  // namespace holdfast::v1

namespace holdfast::agent {

inline constexpr const char* kAllow = "/holdfast.v1.Agent/Allow";
GrpcFront::Method Allow(Take take);

// kInvalidArgument for a wrong pool or cost, also for one that the pool can never pay.
Status AnswerAllow(const v1::AllowRequest& request, const Take& take, v1::AllowResponse& response);

}  // namespace holdfast::agent
