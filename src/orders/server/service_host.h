// Opens the configured store, and builds an order service on it.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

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
    // Change an existing store that has the configured role, as an operator's command does.
    kChange,
    // Change only the seal of an existing store of any role and format.
    kMaintain,
    // Open a store as it is: of any role and format, and even if it is not recovered yet.
    kInspect,
    // Create the missing tables and indexes, and open the store as kInspect does.
    kSetUp,
  };
  // kServe and kChange upgrade the store, but refuse tables on DynamoDB that lack the lists. With
  // these and kMaintain, a data directory that is a copy is upgraded and begins a new epoch.
  static Result<std::unique_ptr<ServiceHost>> Open(Config config, Purpose purpose);

  // Returns whether the store was found to be a restored copy that has not been recovered.
  bool restored() const { return found_.restored || copied_; }
  // Returns the names of the tables that kSetUp has created.
  const std::vector<std::string>& created_tables() const { return created_tables_; }
  // Upgrades a store that was opened with kSetUp, and gives it this number of lanes. On DynamoDB
  // this can take hours. Restored tables are left to their recovery, which upgrades them too.
  Status FinishSetUp(std::optional<std::int64_t> lanes);
  // Creates what the tables lack, and returns the seal that a recovery starts from.
  Result<Seal> PrepareRecovery();

  // Must be called after a recovery has stored that seal.
  void FinishRecovery();

  // Waits up to two seconds for running requests and audit rows. Call it before destruction.
  void Drain();

  EventLoop& loop() { return loop_; }
  OrderService& service() { return *service_; }

 private:
  Status OpenTables(Config& config, Purpose purpose);
  Status CreateListTables();
  Status UpgradeStore();
  Status MarkFolder();

  EventLoop loop_;
  std::unique_ptr<Backend> backend_;
  std::optional<Tables> tables_;
  std::vector<std::string> created_tables_;
  Tables::Inspection found_;
  std::string folder_;  // Empty unless the store is embedded.
  bool copied_ = false;
  std::optional<FaultyStore> faulty_;
  std::unique_ptr<Peers> peers_;
  std::optional<OrderService> service_;
};

}  // namespace holdfast::orders
