// Serves unary gRPC methods as raw bytes, without the engine and without authentication. An agent
// uses this for its quota methods, which are served on the same listener as its locks.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/time.h"
#include "holdfast/result.h"

namespace grpc {
class AsyncGenericService;
class ServerCompletionQueue;
}  // namespace grpc

namespace holdfast::front {
class Loop;
}  // namespace holdfast::front

namespace holdfast::grpc_front {

// Handles one call without blocking. The request and the response are serialized messages, and the
// request is valid only until the function returns. It must call `done` exactly once, from any
// thread, no later than `deadline`. That is shortly before the client gives up.
using RawMethod = std::function<void(std::string_view request, BootTime deadline,
                                     std::function<void(Result<std::string>)> done)>;
// The handlers by the paths of their methods, such as "/holdfast.v1.Agent/Allow".
using RawMethods = std::map<std::string, RawMethod, std::less<>>;

// Returns the name of the service of each method, such as "holdfast.v1.Agent".
std::vector<std::string> ServicesOf(const RawMethods& methods);

// Accepts calls until the server shuts down. The arguments must outlive those calls.
void ListenForRawCalls(front::Loop& loop, grpc::AsyncGenericService& service,
                       grpc::ServerCompletionQueue& queue, const RawMethods& methods);

}  // namespace holdfast::grpc_front
