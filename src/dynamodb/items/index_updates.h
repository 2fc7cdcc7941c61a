// Maintains the secondary records of an item: its entries in the table's indexes, and its expiry
// record if the table has a time to live.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "dynamodb/items/requests.h"
#include "dynamodb/items/schema.h"
#include "dynamodb/items/write_buffer.h"
#include "dynamodb/values/value.h"

namespace holdfast::items {

// Adds the secondary changes for an item that changes from `before` to `after`, where null means
// that it does not exist. Unchanged entries are not rewritten. The capacity of the index writes is
// added to `consumed`. `buffer` is read to see which entries a backfilling index already has.
void AddSecondaryUpdates(const Table& table, const values::Map* before, const values::Map* after,
                         const WriteBuffer& buffer, WriteSet& write_set,
                         ConsumedCapacity& consumed);

// Adds the entry of one index for an item that is older than the index.
void AddIndexEntry(const Table& table, const Index& index, const values::Map& item,
                   WriteSet& write_set);

// Returns the attributes of the item that the index stores.
values::Map ProjectForIndex(const Table& table, const Index& index, const values::Map& item);

// Returns the item's expiry time in seconds since 1970, or nullopt if its time-to-live attribute is
// missing or not a non-negative integer.
std::optional<std::int64_t> ExpiryTime(const Table& table, const values::Map& item);
// Returns the key of the record that schedules the item for deletion at the time `at`.
std::string ExpiryKey(const Table& table, std::int64_t at, const values::Map& item);

}  // namespace holdfast::items
