// The standard health service of gRPC, which is answered without the engine. Like /readyz, it
// reports SERVING when this server would accept a write.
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

  // Returns the service to register with the server builder.
  grpc::Service& service();
  // Accepts calls of Check and Watch for as long as the loop is open. `extra_services` names the
  // services that exist in addition to those of a server.
  void Listen(front::Loop& loop, grpc::ServerCompletionQueue& queue,
              std::vector<std::string> extra_services);

 private:
  struct Impl;
  const std::unique_ptr<Impl> impl_;
};

}  // namespace holdfast::grpc_front
