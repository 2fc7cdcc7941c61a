// Maps the data model to store records: keys, parsing, and the conditional writes.
// docs/internals/formats/orders.md describes the stored format.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "holdfast/result.h"
#include "orders/core/model.h"
#include "orders/core/store.h"

namespace holdfast::orders {

// The attributes that hold a ledger entry's JSON, and the reason for a manual review.
inline constexpr const char* kEntry = "entry";
inline constexpr const char* kAttention = "attention";

// These return an attribute, or an empty or zero value if it is missing or has another type.
const std::string& GetText(const Record& record, std::string_view name);
std::int64_t GetNumber(const Record& record, std::string_view name);
WallTime GetTime(const Record& record, std::string_view name);
// Returns the milliseconds since 1970.
inline std::int64_t ToEpochMillis(WallTime time) {
  return ToMillis(time.time_since_epoch());
}

// ---- Keys.

// Hashes an idempotency key to 32 hexadecimal digits. An operation id is this hash followed by 16
// random digits.
std::string HashOfKey(std::string_view principal, std::string_view key);
// Returns whether `text` has the form of an operation id.
bool IsId(std::string_view text);
// Maps an id to a number from 0 to `count` - 1. The same id always gives the same number.
std::int64_t PickBucket(std::string_view id, std::int64_t count);

Key OperationKey(const std::string& id_or_hash);
Key ShardKey(const std::string& item, std::int64_t shard);
Key OrderKey(const std::string& id);
Key LedgerKey(const std::string& operation);
Key EventKey(const std::string& order, std::int64_t seq);
// Splits the id of a shard or an event into its item or order, and its number.
std::pair<std::string, std::int64_t> SplitKey(const std::string& id);
// Returns `attributes` with the key's attributes added.
Record WithKey(const Key& key, const Record& attributes = {});

// Returns the lanes, which are the partitions of the index of unfinished work. There are several
// because one DynamoDB partition takes 1,000 writes a second.
const std::vector<std::string>& Lanes();
// Returns the lane for the operation or order `id`.
const std::string& LaneOf(std::string_view id);
// The extra lane for records that need manual review.
inline constexpr const char* kReviewLane = "aside";

// ---- Parsing. Stored records are untrusted input; a damaged one gives kCorrupt.

Result<Operation> ParseOperation(const Record& record);
Result<LedgerEntry> ParseEntry(const Record& record);
Result<Order> ParseOrder(const Record& record);

// One shard of an item's stock.
struct Shard {
  Counts counts = {};
  std::int64_t rev = 0;      // Increases whenever units become available in this shard.
  std::int64_t entries = 0;  // The number of ledger entries that changed this shard.
};
Shard ParseShard(const Record& record);
// Parses the definition of an item, which is stored in its shard 0.
Item ParseItem(const std::string& name, const Record& shard_0);

// ---- Writing.

// Stores a pending operation, on condition that its idempotency key has no record.
Write BeginWrite(const Operation& operation);
// Stores the final state of `operation`, on condition that the record still has its id and is
// PENDING.
Write EndWrite(const Operation& operation);
// Moves a record to another lane, on condition that it is still unfinished. `why` is the reason for
// a manual review.
Write LaneWrite(const Key& key, const std::string& lane, const std::string& why);
// Marks an event as sent.
Write MarkSentWrite(const Key& event);

// In the next four functions `text` is the JSON of `entry`. This one rebuilds a committed operation
// from its entry alone.
Write OperationWrite(const LedgerEntry& entry, const std::string& text);
Write LedgerWrite(const LedgerEntry& entry, const std::string& text);
Write EventWrite(const LedgerEntry& entry, const std::string& text, Role role);
// Writes the order, on condition that it is in the state just before `entry`.
Write OrderWrite(const LedgerEntry& entry, const std::string& text, Role role);
// Appends a write for each shard that `entry` changes. At home, taking units is conditional on
// their availability. `shards` is the number of shards that the entry's item had when it was read.
void AddStockWrites(const LedgerEntry& entry, std::int64_t shards, Role role, Transaction& writes);
// Overwrites a shard with recounted values. `item` is used for shard 0 only.
Write ShardWrite(const Item& item, std::int64_t number, const Shard& shard);

}  // namespace holdfast::orders
