// The event loop on which every call of the gRPC front runs. It adds the listener to front::Loop.
#pragma once

#include <optional>

#include "common/grpc/grpc_listener.h"
#include "service/front/loop.h"

namespace holdfast::grpc_front {

class GrpcLoop final : public front::Loop {
 public:
  using front::Loop::Loop;

  // Calls report to the listener when they authenticate. An agent's front has none.
  std::optional<net::GrpcListener>& listener() { return listener_; }

 private:
  std::optional<net::GrpcListener> listener_;
};

}  // namespace holdfast::grpc_front
