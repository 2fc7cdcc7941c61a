// Unary methods of another part of an agent, which answer from its memory. The front carries their
// bytes, and asks for no credential.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "holdfast/result.h"
#include "service/front/loop.h"

namespace grpc {
class AsyncGenericService;
class ServerCompletionQueue;
}  // namespace grpc

namespace holdfast::grpc_front {

// By their paths, such as "/holdfast.v1.Agent/Allow".
using PlainMethods =
    std::map<std::string, std::function<Status(std::string_view request, std::string& response)>,
             std::less<>>;

std::vector<std::string> ServicesOf(const PlainMethods& methods);

// Accepts calls until the server shuts down. All of it outlives them.
void ListenForPlainCalls(front::Loop& loop, grpc::AsyncGenericService& service,
                         grpc::ServerCompletionQueue& queue, const PlainMethods& methods);

}  // namespace holdfast::grpc_front
