// The agent's plaintext gRPC listener for local processes. It has one thread, which never blocks
// because responses come from memory. It handles only bytes; each method's function parses and
// serializes its own messages.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "holdfast/result.h"

namespace holdfast::agent {

class GrpcFront {
 public:
  // Handles one call. The request and the response are serialized protobuf messages.
  using Method = std::function<Status(std::string_view request, std::string& response)>;
  // The methods by path, such as "/holdfast.v1.Agent/Allow".
  using Methods = std::map<std::string, Method, std::less<>>;

  // Listens on HOST:PORT, where port 0 picks a free port. It also serves
  // grpc.health.v1.Health/Check, which reports every service that has a method as serving.
  static Result<std::unique_ptr<GrpcFront>> Start(const std::string& listen, Methods methods);
  // Closes all connections.
  ~GrpcFront();
  GrpcFront(const GrpcFront&) = delete;
  GrpcFront& operator=(const GrpcFront&) = delete;

  // Returns HOST:PORT with the actual port.
  const std::string& address() const;

 private:
  class Impl;
  explicit GrpcFront(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

// Wraps `handler(request, response)`, which takes protobuf messages and returns a Status.
template <typename Request, typename Response, typename Handler>
GrpcFront::Method MethodOf(Handler handler) {
  return [handler = std::move(handler)](std::string_view bytes, std::string& out) -> Status {
    Request request;
    if (!request.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
      return InvalidArgument("request", Request::descriptor()->full_name(),
                             "the request cannot be read");
    }
    Response response;
    Status status = handler(request, response);
    if (status.ok()) {
      response.SerializeToString(&out);
    }
    return status;
  };
}

}  // namespace holdfast::agent
