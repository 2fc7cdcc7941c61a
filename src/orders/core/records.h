// How the words lie in the tables, and under which conditions they are written
// (docs/formats/orders.md).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "holdfast/result.h"
#include "orders/core/store.h"
#include "orders/core/model.h"

namespace holdfast::orders {

inline constexpr const char* kEntry = "entry";
inline constexpr const char* kAttention = "attention";

// Empty or zero if it has none.
const std::string& TextOf(const Record& record, std::string_view name);
std::int64_t NumberOf(const Record& record, std::string_view name);
WallTime TimeOf(const Record& record, std::string_view name);
inline std::int64_t MillisOf(WallTime time) {
  return ToMillis(time.time_since_epoch());
}

// ---- Keys.

// The id of an operation is this, and 16 digits at random.
std::string HashOfKey(std::string_view principal, std::string_view key);
bool IsId(std::string_view text);
// One of `count`, the same for the same id.
std::int64_t Pick(std::string_view id, std::int64_t count);

Key OperationKey(const std::string& id_or_hash);
Key ShardKey(const std::string& item, std::int64_t shard);
Key OrderKey(const std::string& id);
Key LedgerKey(const std::string& operation);
Key EventKey(const std::string& order, std::int64_t seq);
// Of a shard or an event: its item or order, and its number.
std::pair<std::string, std::int64_t> SplitKey(const std::string& id);
// With the attributes of the key.
Record WithKey(const Key& key, const Record& attributes = {});

// What is open lies in several partitions of the index, since one takes 1,000 writes a second.
const std::vector<std::string>& Lanes();
const std::string& LaneOf(std::string_view id);
// The lane of what waits for people.
inline constexpr const char* kAside = "aside";

// ---- Reading. kCorrupt names the record.

Result<Operation> OperationOf(const Record& record);
Result<Entry> EntryOf(const Record& record);
Result<Order> OrderOf(const Record& record);

struct Shard {
  Counts counts = {};
  std::int64_t rev = 0;      // rises whenever units become available here
  std::int64_t entries = 0;  // of the ledger that changed it
};
Shard ShardOf(const Record& record);
// Shard 0 says what the item is.
Item ItemOf(const std::string& name, const Record& shard_0);

// ---- Writing.

// A home sells and sends events; a mirror applies them and does neither (O11).
enum class Role { kHome, kMirror };
constexpr auto NamesOf(Role /*any*/) {
  return std::array{"home", "mirror"};
}

// O2.
Write BeginWrite(const Operation& operation);
// O3, O6: to the end that it has, if it is still this one and pending.
Write EndWrite(const Operation& operation);
// Moves a record that is still open to another lane. `why`: for kAside.
Write LaneWrite(const Key& key, const std::string& lane, const std::string& why);
// O10: the event is sent.
Write MarkWrite(const Key& event);

// `text` is the entry's. The first is a committed operation of which nothing else is known.
Write OperationWrite(const Entry& entry, const std::string& text);
Write LedgerWrite(const Entry& entry, const std::string& text);
Write EventWrite(const Entry& entry, const std::string& text, Role role);
// If the order is as it was before that entry.
Write OrderWrite(const Entry& entry, const std::string& text, Role role);
// `shards`: how many the entry's item had when it was read.
void AddStockWrites(const Entry& entry, std::int64_t shards, Role role, Transaction& writes);
// As it was counted anew. `item` counts for shard 0.
Write ShardWrite(const Item& item, std::int64_t number, const Shard& shard);

}  // namespace holdfast::orders
