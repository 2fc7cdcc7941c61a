// The conditional writes of operations, stock, orders, ledger entries and events.
// docs/internals/formats/orders.md describes what they store.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "orders/core/records.h"
#include "orders/core/seal.h"

namespace holdfast::orders {

// ---- Operations.

// Stores an operation, on condition that its idempotency key has no record. It is pending, or
// committed by the same transaction (rule O14).
Write BeginWrite(const Operation& operation, const Seal& seal);
// Stores the final state of `operation`, on condition that the record still has its id and is
// PENDING.
Write EndWrite(const Operation& operation);
// Reduces a committed operation to what a retry needs.
Write TrimWrite(const std::string& operation);

// Moves a record to another lane, on condition that it is still unfinished. `why` is the reason for
// a manual review.
Write LaneWrite(const Key& key, const std::string& lane, const std::string& why);
// Moves a pending operation to the list of restored operations (rule O20).
Write RestoredWrite(const std::string& operation);
// Puts a record into the index of unfinished work. `id` selects the lane.
void SetOpen(Record& record, const Seal& seal, const std::string& id, WallTime due);

// ---- Entries.

// The states of the records from which an entry was planned. The writes require them.
struct PlanBasis {
  Item item = {};                            // For an entry that adds units, or defines an item.
  std::vector<Shard> shards = {};            // For a count or a removal.
  std::vector<std::string> operations = {};  // The ids of the order's earlier operations.
  // Further conditions. Each is a write that changes nothing, unless the transaction writes its
  // record anyway.
  std::vector<Write> checks = {};
};

// Returns a write that only requires `condition` of a shard.
Write ShardCheck(Key shard, Condition condition);
// Adds the conditions of `checks` to `writes`. One that needs an action of its own is left out if
// the transaction is full.
void AddChecks(const std::vector<Write>& checks, Transaction& writes);

// Builds the records of one entry. For the role kMirror they are not unfinished work, and units are
// taken without a check. The arguments must outlive this object.
class EntryWrites {
 public:
  // `text` is the JSON of `entry`.
  EntryWrites(const LedgerEntry& entry, const std::string& text, const Seal& seal, Role role)
      : entry_(entry), text_(text), seal_(seal), role_(role) {}

  // Rebuilds a committed operation from its entry alone.
  Write Operation() const;
  Write Ledger() const;
  Write Event() const;
  // Writes the order, on condition that its last entry is the one before this. `operations` are
  // the ids of the earlier entries.
  Write Order(const std::vector<std::string>& operations) const;
  // Appends a write for each shard that the entry changes.
  void AddStock(const PlanBasis& basis, Transaction& writes) const;

 private:
  const LedgerEntry& entry_;
  const std::string& text_;
  const Seal& seal_;
  const Role role_;
};

// Returns the value of kBetween for an order whose entries have these operations.
std::string JoinBetween(const std::vector<std::string>& operations);
// Appends the writes that reverse the stock changes of `entry`.
void AddStockReversal(const LedgerEntry& entry, Transaction& writes);
// Overwrites a shard with recounted values. `item` is used for shard 0 only.
Write ShardWrite(const Item& item, std::int64_t number, const Shard& shard);

// ---- Lists.

// Returns a partition of the lists. `name` is a lane, or the id of a shard. Entries that create an
// order have partitions of their own, so that orders can be listed without reading other entries.
std::string ListPartition(const std::string& name, bool new_orders);
// Puts the ledger record of `entry` into the list by time.
void SetListed(Record& record, const LedgerEntry& entry, const Seal& seal);
// Returns the writes that put `entry` into the list of each of its items.
std::vector<Write> MovementWrites(const LedgerEntry& entry);
// Appends those writes to `writes` if they fit. Otherwise it returns them, and the caller must send
// them before the transaction. Readers ignore a movement whose entry does not exist.
std::vector<Write> AddMovements(const LedgerEntry& entry, Transaction& writes);

}  // namespace holdfast::orders
