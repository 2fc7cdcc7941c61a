// Maps the data model to store records: keys, attributes and parsing.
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
// The attribute of an event or a movement that holds the id of its operation.
inline constexpr const char* kOperation = "operation";
// The attribute of an order that holds the ids of its operations between the first and the last.
inline constexpr const char* kBetween = "between";
inline constexpr const char* kEpoch = "epoch";
// The attribute of a pending operation that holds the JSON of its Arrival.
inline constexpr const char* kArrival = "arrival";
// The attribute of an event that holds the ids of earlier operations (rule O27).
inline constexpr const char* kFollows = "follows";
inline constexpr const char* kCorrections = "corrections";
inline constexpr const char* kResets = "resets";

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
// Splits a text that consists of operation ids.
std::vector<std::string> SplitIds(std::string_view text);
// Maps an id to a number from 0 to `count` - 1. The same id always gives the same number.
std::int64_t PickBucket(std::string_view id, std::int64_t count);

Key OperationKey(const std::string& id_or_hash);
Key ShardKey(const std::string& item, std::int64_t shard);
Key OrderKey(const std::string& id);
Key LedgerKey(const std::string& operation);
Key EventKey(const std::string& order, std::int64_t seq);
// Returns the idempotency key of the expiry of a reservation whose last entry is `last`.
std::string MakeExpiryKey(const LedgerEntry& last);
// Splits the id of a shard or an event into its item or order, and its number.
std::pair<std::string, std::int64_t> SplitKey(const std::string& id);
// Returns `attributes` with the key's attributes added.
Record WithKey(const Key& key, const Record& attributes = {});

// Returns the sort key of an operation's entry in the lists. Positions sort by time.
std::string PositionOf(WallTime at, const std::string& operation);
// The lane of the index of unfinished work for records that need manual review.
inline constexpr const char* kReviewLane = "aside";
// The lane for the operations that a recovery has found pending. No reconciler reads it.
inline constexpr const char* kRestoredLane = "restored";

// ---- Parsing. Stored records are untrusted input; a damaged one gives kCorrupt.

// Returns the JSON of the entry in `record`. It is empty if the record only refers to the ledger.
std::string GetEntryText(const Record& record);
// A committed operation may lack its entry, which ReadOperation() then takes from the ledger.
Result<Operation> ParseOperation(const Record& record);
Result<LedgerEntry> ParseEntry(const Record& record);
// Parses the last entry of an order, and checks that it has an order.
Result<LedgerEntry> ParseOrderEntry(const Record& record);
Result<Order> ParseOrder(const Record& record);
// Returns the ids of an order's operations in sequence. `last` is the entry in `order_record`. An
// order that release 98848d7 changed twice lacks the second id until its tables are upgraded.
std::vector<std::string> ListOperations(const Record& order_record, const LedgerEntry& last);

// One shard of an item's stock.
struct Shard {
  Counts counts = {};
  std::int64_t rev = 0;      // Increases whenever units become available in this shard.
  std::int64_t entries = 0;  // The number of ledger entries that changed this shard.
  // These increase with each entry that was no sale, reservation, cancellation or gathering, and
  // with each count or removal. Only their changes matter (rule O26).
  std::int64_t corrections = 0;
  std::int64_t resets = 0;
};
Shard ParseShard(const Record& record);
// Parses the definition of an item, which is stored in its shard 0.
Item ParseItem(const std::string& name, const Record& shard_0);

// ---- Building blocks of writes.

void SetUnlessEmpty(Record& record, const char* name, const std::string& text);
void SetUnlessZero(Record& record, const char* name, std::int64_t number);
// Stores the JSON of an entry. With `may_compress`, a long one is compressed.
void SetEntry(Record& record, const std::string& text, bool may_compress);
// Requires that an attribute has this value. An absent number counts as 0.
Condition NumberIs(const char* name, std::int64_t number);
Condition TextIs(const char* name, const std::string& text);

}  // namespace holdfast::orders
