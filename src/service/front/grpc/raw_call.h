// Serves unary gRPC methods as raw bytes, without the engine and without authentication. An agent
// uses this for its quota methods, which answer from memory on the same listener as its locks.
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

// The handlers by the paths of their methods, such as "/holdfast.v1.Agent/Allow".
using RawMethods =
    std::map<std::string, std::function<Status(std::string_view request, std::string& response)>,
             std::less<>>;

// Returns the name of the service of each method, such as "holdfast.v1.Agent".
std::vector<std::string> ServicesOf(const RawMethods& methods);

// Accepts calls until the server shuts down. The arguments must outlive those calls.
void ListenForRawCalls(front::Loop& loop, grpc::AsyncGenericService& service,
                       grpc::ServerCompletionQueue& queue, const RawMethods& methods);

}  // namespace holdfast::grpc_front
