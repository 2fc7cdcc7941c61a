// Creates the components of one order service and connects them. The components do not know this
// class: each receives only the collaborators that it uses.
#pragma once

#include <functional>
#include <string>

#include "common/base/task.h"
#include "orders/core/audit_log.h"
#include "orders/core/backlog.h"
#include "orders/core/consistency.h"
#include "orders/core/mirror.h"
#include "orders/core/operation_runner.h"
#include "orders/core/outbox.h"
#include "orders/core/reconciler.h"
#include "orders/core/relay.h"
#include "orders/core/settings.h"

namespace holdfast::orders {

// All durable state is in the store. Destroying this object cancels its tasks where they wait,
// which is how the simulator models a crash.
class OrderService {
 public:
  // `peers` is null for a service that runs alone. The arguments must outlive this object.
  OrderService(Settings settings, Store& store, Environment& env, Peers* peers = nullptr);

  const Settings& settings() const { return settings_; }
  Environment& env() { return env_; }
  Metrics& metrics() { return metrics_; }
  const ItemQueues& queues() const { return queues_; }
  PollSchedule& schedule() { return schedule_; }
  StoreClient& store() { return store_; }
  StockReader& stock() { return stock_; }
  AuditLog& audit() { return audit_; }
  const RecoveryPolicy& recovery() const { return recovery_; }
  OperationRunner& operations() { return operations_; }
  Reconciler& reconciler() { return reconciler_; }
  EventRelay& relay() { return relay_; }
  Mirror& mirror() { return mirror_; }
  ConsistencyChecker& checker() { return checker_; }
  BacklogReader& backlog() { return backlog_; }

  // Writes a copy of the store into a new folder. It is empty unless the store is embedded.
  using BackUp = std::function<Task<Status>(const std::string& folder)>;
  const BackUp& back_up() const { return back_up_; }
  void SetBackUp(BackUp back_up) { back_up_ = std::move(back_up); }

  // Takes ownership of a task that uses the components, so that it is cancelled before they are
  // destroyed.
  void Spawn(Task<>&& task) { tasks_.Add(std::move(task)); }
  // Returns whether a spawned task or a background write of the audit log is still running.
  bool HasRunningTasks() { return tasks_.running() > 0 || audit_.HasPendingWrites(); }

 private:
  const Settings settings_;
  Environment& env_;
  Metrics metrics_;
  ItemQueues queues_;
  PollSchedule schedule_;
  StoreClient store_;
  StockReader stock_;
  Planner planner_;
  AuditLog audit_;
  const RecoveryPolicy recovery_;
  OperationRunner operations_;
  Reconciler reconciler_;
  EventRelay relay_;
  Mirror mirror_;
  ConsistencyChecker checker_;
  BacklogReader backlog_;
  BackUp back_up_;
  TaskGroup tasks_;  // Declared last, so that it is destroyed first.
};

}  // namespace holdfast::orders
