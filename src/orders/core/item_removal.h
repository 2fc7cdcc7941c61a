// Plans the removal of an item that was created by mistake (rule O21 in
// docs/internals/protocols/orders.md).
#pragma once

#include <string>

#include "orders/core/planner.h"

namespace holdfast::orders {

// Writes off all units of the item and marks it as removed, unless it has ever been ordered.
// `request` must outlive the task.
Task<Plan> PlanItemRemoval(RetryContext& retry, StockReader& reader, LedgerEntry entry,
                           const Operation& operation, const Request& request);
// Returns the failure of a request that was admitted before its item was removed.
Failure ItemRemoved(const std::string& item);

}  // namespace holdfast::orders
