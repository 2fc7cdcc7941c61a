// Reads and changes the stored seal, and keeps the service's copy of it current.
#pragma once

#include "orders/core/retry_context.h"

namespace holdfast::orders {

// Reads the seal into `store`. If the record is missing, the copy stays as it is.
Task<Status> RefreshSeal(StoreClient& store);
// Calls RefreshSeal() at every Seal::kRefreshEvery. The task never finishes.
Task<> RefreshSealForever(StoreClient& store);
// Stores what differs between the copy in `store` and `after`, unless the epoch has changed
// meanwhile, and then reads the seal again.
Task<Status> ChangeSeal(StoreClient& store, Seal after);
// Returns whether the reservation whose last entry is `last` must not expire yet, because it is
// from before a restore (rule O19). `last` must outlive the task.
Task<Result<bool>> IsExpiryPausedFor(RetryContext& retry, const LedgerEntry& last);

}  // namespace holdfast::orders
