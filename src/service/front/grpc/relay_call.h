// Serves Relay.Link, the stream that an agent opens to a node for each identity. relay::LinkServer
// implements the protocol. This call connects it to gRPC, the engine, the caller's rights and a
// timer.
#pragma once

#include "service/front/grpc/grpc_call.h"

namespace holdfast::grpc_front {

void StartRelayCall(front::Loop& loop, StreamPtr stream);

}  // namespace holdfast::grpc_front
