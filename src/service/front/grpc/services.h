// All services of the API on one completion queue: a table of the unary verbs, and the streaming
// calls.
#pragma once

#include <memory>
#include <optional>

#include "service/front/grpc/raw_call.h"
#include "service/front/loop.h"

namespace grpc {
class ServerBuilder;
class ServerCompletionQueue;
}  // namespace grpc

namespace holdfast::grpc_front {

class Services {
 public:
  // `others`: of an agent, which is no end of a relay.
  explicit Services(std::optional<RawMethods> others);
  ~Services();
  Services(const Services&) = delete;
  Services& operator=(const Services&) = delete;

  // Before the server is built.
  void Register(grpc::ServerBuilder& builder);
  // Begins to accept calls. Once, after the server was built and before the queue is polled.
  void Listen(front::Loop& loop, grpc::ServerCompletionQueue& queue);

 private:
  struct Async;  // the generated services
  const std::unique_ptr<Async> async_;
};

}  // namespace holdfast::grpc_front
