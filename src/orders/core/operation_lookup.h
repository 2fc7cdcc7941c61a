// Reads one operation from the store.
#pragma once

#include <string>

#include "orders/core/retry_context.h"

namespace holdfast::orders {

// Reads an operation by its id, or by the hash of its idempotency key. Returns kNotFound if there
// is none, and also if the key of that id now belongs to another operation.
Task<Result<Operation>> ReadOperation(RetryContext& retry, Cause cause,
                                      const std::string& id_or_hash);

}  // namespace holdfast::orders
