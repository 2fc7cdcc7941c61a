// Relay.Link: the stream of one identity of an agent. What is said on it,
// service/relay/link_server.h decides; this gives it the loop, the rights of its caller and an
// alarm.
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

const google::protobuf::MethodDescriptor& RelayMethod();

using AcceptRelay = std::function<void(
    grpc::ServerContext*,
    grpc::ServerAsyncReaderWriter<internal::v1::RelayFrame, internal::v1::RelayFrame>*, void* tag)>;

// Accepts links until the server shuts down.
void ListenForRelays(front::Loop& loop, grpc::ServerCompletionQueue& queue, AcceptRelay accept);

}  // namespace holdfast::grpc_front
