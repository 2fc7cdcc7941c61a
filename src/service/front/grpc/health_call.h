// The health protocol of gRPC, answered without the engine: a server serves when a change that is
// asked for there would be done, as /readyz has it.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "service/front/loop.h"

namespace grpc {
class ServerCompletionQueue;
class Service;
}  // namespace grpc

namespace holdfast::grpc_front {

class HealthService {
 public:
  HealthService();
  ~HealthService();
  HealthService(const HealthService&) = delete;
  HealthService& operator=(const HealthService&) = delete;

  grpc::Service& service();  // to be registered
  // Waits for calls of Check and Watch, for as long as the loop is open. `others`: services
  // beside those of a server.
  void Listen(front::Loop& loop, grpc::ServerCompletionQueue& queue,
              std::vector<std::string> others);

 private:
  struct Impl;
  const std::unique_ptr<Impl> impl_;
};

}  // namespace holdfast::grpc_front
