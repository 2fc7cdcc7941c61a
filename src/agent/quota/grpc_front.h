// gRPC in plain text for the processes around an agent, on a thread of its own. Answers come from
// memory, so nothing waits. It carries bytes: what a method means is in its function.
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
  // Answers a request with a response, both as protobuf writes them.
  using Method = std::function<Status(std::string_view request, std::string& response)>;
  // By their paths, such as "/holdfast.v1.Agent/Allow".
  using Methods = std::map<std::string, Method, std::less<>>;

  // HOST:PORT; port 0 takes a free one. Health checks (grpc.health.v1.Health/Check) come by
  // themselves: a service is there if it has a method.
  static Result<std::unique_ptr<GrpcFront>> Start(const std::string& listen, Methods methods);
  // Cuts the connections.
  ~GrpcFront();
  GrpcFront(const GrpcFront&) = delete;
  GrpcFront& operator=(const GrpcFront&) = delete;

  // HOST:PORT with the port that it has.
  const std::string& address() const;

 private:
  class Impl;
  explicit GrpcFront(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

// `answer(request, response)` with messages of protobuf gives a Status.
template <typename Request, typename Response, typename Answer>
GrpcFront::Method MethodOf(Answer answer) {
  return [answer = std::move(answer)](std::string_view bytes, std::string& out) -> Status {
    Request request;
    if (!request.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
      return InvalidArgument("request", Request::descriptor()->full_name(),
                             "the request cannot be read");
    }
    Response response;
    Status answered = answer(request, response);
    if (answered.ok()) {
      response.SerializeToString(&out);
    }
    return answered;
  };
}

}  // namespace holdfast::agent
