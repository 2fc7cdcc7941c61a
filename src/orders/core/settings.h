// The settings that affect the order protocol. docs/operating/orders.md lists their flags.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/base/time.h"
#include "orders/core/model.h"
#include "orders/core/seal.h"

namespace holdfast::orders {

struct Settings {
  Role role = Role::kHome;
  std::string name = "orders";   // Identifies this service in audit rows.
  std::string region = "local";  // Identifies the origin of events.
  // How long store requests are retried for one piece of work. The default is longer than the 5 s
  // after which DynamoDB lets a retry finish a stalled transaction, and shorter than
  // `reconcile_after`.
  Duration retry_timeout = Seconds(8);
  // The age at which any service may take over a pending operation.
  Duration reconcile_after = Seconds(10);
  // The age at which the reconciler fails a pending operation instead of resuming it.
  Duration give_up_after = Seconds(3600);
  // How often the leader looks for pending operations, expired reservations and unsent events.
  Duration poll_interval = Seconds(1);
  // The lifetime of a reservation whose request specifies none.
  Duration default_hold = Seconds(900);
  // The number of shards of a new item whose first receipt specifies none.
  std::int64_t default_shards = 1;
  // The items whose transactions are sent one at a time.
  std::vector<std::string> queued_items = {};
  // The most shards that one order may change. The simulator lowers it to exercise gathering.
  std::size_t changes_max = kChangesMax;
  // The codes that a new item may have besides those of ISO 4217.
  std::vector<std::string> extra_currencies = {};
  // Whether an operation first tries to commit without a PENDING record (rule O14).
  bool single_commit = false;
  // How long the details of committed operations, sent events and audit rows are kept. Zero means
  // for ever.
  Duration retain_operations{0};
  Duration retain_events{0};
  Duration retain_audit{0};
  // The store's seal when the service starts.
  Seal seal = {};
  // The names of the destinations to which this service sends events.
  std::vector<std::string> destinations = {};
};

}  // namespace holdfast::orders
