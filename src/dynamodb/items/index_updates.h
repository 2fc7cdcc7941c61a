// What the store keeps besides an item and because of it: entries of its table's indexes, and the
// time at which it ends.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "dynamodb/items/requests.h"
#include "dynamodb/items/schema.h"
#include "dynamodb/items/write_buffer.h"
#include "dynamodb/values/value.h"

namespace holdfast::items {

// Adds what follows when an item changes; null: there is none. The same bytes are not written
// again. Adds what the indexes cost to `consumed`. The turn knows
// what an index has that is being filled.
void AddDerived(const Table& table, const values::Map* before, const values::Map* after,
                const Turn& turn, Draft& draft, Consumed& consumed);

// The entry of one index, for items that were there before it.
void AddEntry(const Table& table, const Index& index, const values::Map& item, Draft& draft);

// What an index holds of an item.
values::Map ProjectionOf(const Table& table, const Index& index, const values::Map& item);

// Seconds since 1970 at which the item ends by its table's time to live.
std::optional<std::int64_t> ExpiryOf(const Table& table, const values::Map& item);
std::string ExpiryKey(const Table& table, std::int64_t at, const values::Map& item);

// Capacity units for so many bytes: begun kilobytes, and at least one.
HalfUnits WriteUnits(std::size_t bytes);
HalfUnits ReadUnits(std::size_t bytes, bool consistent);

}  // namespace holdfast::items
