// Serves Relay.Link, the stream that an agent opens to a node for each identity. relay::LinkServer
// implements the protocol. This call connects it to gRPC, the engine, the caller's rights and a
// timer.
#pragma once

#include <functional>

#include "service/front/loop.h"

namespace google::protobuf {
class MethodDescriptor;
}

namespace grpc {
class ServerCompletionQueue;
class ServerContext;
template <class W, class R>
class ServerAsyncReaderWriter;
}  // namespace grpc

namespace holdfast::internal::v1 {
class RelayFrame;
}

namespace holdfast::grpc_front {

// Returns the descriptor of Relay.Link.
const google::protobuf::MethodDescriptor& RelayMethod();

// Requests the next call of that method from gRPC.
using AcceptRelay = std::function<void(
    grpc::ServerContext*,
    grpc::ServerAsyncReaderWriter<internal::v1::RelayFrame, internal::v1::RelayFrame>*, void* tag)>;

// Accepts links until the server shuts down.
void ListenForRelays(front::Loop& loop, grpc::ServerCompletionQueue& queue, AcceptRelay accept);

}  // namespace holdfast::grpc_front
