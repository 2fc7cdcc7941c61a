// Builds an order service from its configuration, and serves it over HTTP.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "orders/core/order_service.h"
#include "orders/server/backend.h"
#include "orders/store/tables.h"

namespace holdfast::orders {

// Owns an order service together with its event loop and its store. Nothing happens unless someone
// runs the loop.
class ServiceHost {
 public:
  enum class Purpose {
    // Serve in the configured role. A missing embedded store is created.
    kServe,
    // Change an existing store, as an operator's command does.
    kChange,
    // Open a store of any role, even one that was restored and is not repaired yet.
    kInspect,
  };
  static Result<std::unique_ptr<ServiceHost>> Open(Config config, Purpose purpose);

  // Waits up to two seconds for running requests and audit rows. Call it before destruction.
  void Drain();

  EventLoop& loop() { return loop_; }
  Tables& tables() { return *tables_; }
  OrderService& service() { return *service_; }

 private:
  Status Prepare(Config& config, Purpose purpose);

  EventLoop loop_;
  std::unique_ptr<Backend> backend_;
  std::optional<Tables> tables_;
  std::optional<FaultyStore> faulty_;
  std::unique_ptr<Peers> peers_;
  std::optional<OrderService> service_;
};

// Serves until SIGTERM or SIGINT. `ready` is called with the URL once requests are accepted.
Status Serve(const Config& config, const std::function<void(const std::string&)>& ready);

}  // namespace holdfast::orders
