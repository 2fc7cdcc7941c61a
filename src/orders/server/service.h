// An order service, put together from its configuration.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "orders/server/backend.h"
#include "orders/store/tables.h"

namespace holdfast::orders {

// A shop on its store. Nothing happens in it unless somebody turns the loop.
class OpenShop {
 public:
  enum class To {
    kServe,   // in the role of the configuration; an embedded store is made if there is none
    kChange,  // as a tool
    kLook,    // whatever its role, and also if it was restored
  };
  static Result<std::unique_ptr<OpenShop>> Open(Config config, To purpose);

  // Before its end: waits a little for the audit rows that are under way.
  void Settle();

  Loop& loop() { return loop_; }
  Tables& tables() { return *tables_; }
  Shop& shop() { return *shop_; }

 private:
  Status Prepare(Config& config, To purpose);

  Loop loop_;
  std::unique_ptr<Backend> backend_;
  std::optional<Tables> tables_;
  std::optional<FaultyStore> faulty_;
  std::unique_ptr<Peers> peers_;
  std::optional<Shop> shop_;
};

// Until SIGTERM or SIGINT. `ready` gets the URL when requests are taken.
Status Serve(const Config& config, const std::function<void(const std::string&)>& ready);

}  // namespace holdfast::orders
