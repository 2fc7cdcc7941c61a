// Prepares transactions. All actions are evaluated on the same state and take effect atomically.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "dynamodb/items/requests.h"
#include "dynamodb/items/tables.h"
#include "dynamodb/items/write_buffer.h"

namespace holdfast::items {

using StorageKeySet = std::set<std::string, std::less<>>;

struct PreparedTransaction {
  WriteSet write_set = {};
  std::vector<std::string> storage_keys = {};   // the items, in the order of the actions
  std::vector<ConsumedCapacity> consumed = {};  // one entry per table
  // The read capacity that a replay consumes, per table.
  std::vector<std::pair<std::string, HalfUnits>> replay_units = {};
};

// Computes the effects of the transaction without applying them. `held` contains the items that
// other transactions have locked.
Outcome<PreparedTransaction> PrepareTransaction(const Transaction& transaction,
                                                const Tables& tables, const WriteBuffer& buffer,
                                                const StorageKeySet& held);

// Returns the failure `Transaction cancelled, please refer ...`. At least one reason must be set.
Failure CanceledFailure(std::vector<CancellationReason>&& reasons);
// Returns the reason for an item that a held transaction has locked.
CancellationReason ConflictReason();
// Returns DynamoDB's name for the code.
const char* ReasonName(ReasonCode code);

}  // namespace holdfast::items
