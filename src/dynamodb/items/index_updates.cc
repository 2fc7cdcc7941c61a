#include "dynamodb/items/index_updates.h"

#include <algorithm>
#include <utility>

#include "common/base/planted.h"
#include "dynamodb/items/keys.h"
#include "dynamodb/items/layout.h"
#include "dynamodb/values/codec.h"

namespace holdfast::items {
namespace {

constexpr std::size_t kWriteUnitBytes = 1024;
constexpr std::size_t kReadUnitBytes = 4096;

struct Entry {
  std::string key;
  std::string value;
  std::size_t bytes = 0;
};

std::optional<Entry> EntryOf(const Table& table, const Index& index, const values::Map* item) {
  if (item == nullptr || !IsIn(index, *item)) {
    return std::nullopt;
  }
  const values::Map projection = ProjectionOf(table, index, *item);
  return Entry{PlaceOfEntry(table, index, *item), values::Encode(projection),
               values::SizeOf(projection)};
}

bool Has(const Turn& turn, const std::string& key) {
  const Result<std::optional<std::string>> value = turn.Get(key);
  return value.ok() && value->has_value();
}

// What it costs to bring the index from one entry to the other.
HalfUnits AddIndexChange(const Table& table, const Index& index, std::optional<Entry> before,
                         std::optional<Entry> after, Draft& draft) {
  const bool same_key = before.has_value() && after.has_value() && before->key == after->key;
  if (same_key && before->value == after->value) {
    return 0;
  }
  const auto bytes = [](const std::optional<Entry>& entry) {
    return entry.has_value() ? static_cast<std::int64_t>(entry->bytes) : 0;
  };
  draft.Grow(table.id, index.id, (after.has_value() ? 1 : 0) - (before.has_value() ? 1 : 0),
             bytes(after) - bytes(before));
  HalfUnits units = 0;
  if (same_key) {
    units = WriteUnits(std::max(before->bytes, after->bytes));
  } else {
    units = (before.has_value() ? WriteUnits(before->bytes) : 0) +
            (after.has_value() ? WriteUnits(after->bytes) : 0);
  }
  if (before.has_value() && !same_key && !Planted(Bug::kKeepsOldEntry)) {
    draft.Erase(std::move(before->key));
  }
  if (after.has_value()) {
    draft.Put(std::move(after->key), std::move(after->value));
  }
  return units;
}

void AddExpiryChange(const Table& table, const values::Map* before, const values::Map* after,
                     Draft& draft) {
  const auto at = [&table](const values::Map* item) {
    return item == nullptr ? std::nullopt : ExpiryOf(table, *item);
  };
  const std::optional<std::int64_t> old_time = at(before);
  const std::optional<std::int64_t> new_time = at(after);
  if (old_time == new_time) {
    return;
  }
  if (old_time.has_value()) {
    draft.Erase(ExpiryKey(table, *old_time, *before));
  }
  if (new_time.has_value()) {
    draft.Put(ExpiryKey(table, *new_time, *after), {});
  }
}

}  // namespace

HalfUnits WriteUnits(std::size_t bytes) {
  return 2 * static_cast<HalfUnits>(
                 std::max<std::size_t>(1, (bytes + kWriteUnitBytes - 1) / kWriteUnitBytes));
}

HalfUnits ReadUnits(std::size_t bytes, bool consistent) {
  const std::size_t begun = std::max<std::size_t>(1, (bytes + kReadUnitBytes - 1) / kReadUnitBytes);
  return (consistent ? 2 : 1) * static_cast<HalfUnits>(begun);
}

values::Map ProjectionOf(const Table& table, const Index& index, const values::Map& item) {
  if (index.projected == Projected::kAll) {
    return item;
  }
  values::Map projection = KeyAttributes(table, &index, item);
  for (const std::string& name : index.included) {
    if (const values::Value* value = item.Find(name)) {
      projection.Set(name, *value);
    }
  }
  return projection;
}

void AddEntry(const Table& table, const Index& index, const values::Map& item, Draft& draft) {
  AddIndexChange(table, index, std::nullopt, EntryOf(table, index, &item), draft);
}

void AddDerived(const Table& table, const values::Map* before, const values::Map* after,
                const Turn& turn, Draft& draft, Consumed& consumed) {
  for (const Index& index : table.indexes) {
    if (index.state == State::kDeleting) {
      continue;
    }
    std::optional<Entry> old_entry = EntryOf(table, index, before);
    if (old_entry.has_value() && index.state == State::kCreating && !Has(turn, old_entry->key)) {
      old_entry.reset();  // the index has not come to this item yet
    }
    const HalfUnits units =
        AddIndexChange(table, index, std::move(old_entry), EntryOf(table, index, after), draft);
    if (units > 0) {
      (index.local ? consumed.of_local : consumed.of_global)[index.name] += units;
    }
  }
  if (!table.expiry_attribute.empty()) {
    AddExpiryChange(table, before, after, draft);
  }
}

std::optional<std::int64_t> ExpiryOf(const Table& table, const values::Map& item) {
  const values::Value* value = item.Find(table.expiry_attribute);
  const auto* number = value == nullptr ? nullptr : value->As<values::Decimal>();
  std::int64_t seconds = 0;
  if (number == nullptr || !number->ToInteger(seconds) || seconds < 0) {
    return std::nullopt;
  }
  return seconds;
}

std::string ExpiryKey(const Table& table, std::int64_t at, const values::Map& item) {
  std::string key = ExpiriesOf(table.id, table.expiry_id);
  AppendBigEndian(static_cast<std::uint64_t>(at), sizeof at, key);
  return key.append(PlaceOfStored(table, item));
}

}  // namespace holdfast::items
