// Computes the changes to index entries and expiry records that follow from a write.
#include "dynamodb/items/index_updates.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/base/planted.h"
#include "dynamodb/items/keys.h"
#include "dynamodb/items/layout.h"
#include "dynamodb/values/codec.h"

namespace holdfast::items {
namespace {

struct Entry {
  std::string key;
  std::string value;
  std::size_t bytes = 0;
};

std::optional<Entry> MakeEntry(const Table& table, const Index& index, const values::Map* item) {
  if (item == nullptr || !IsInIndex(index, *item)) {
    return std::nullopt;
  }
  const values::Map projection = ProjectForIndex(table, index, *item);
  return Entry{IndexEntryKey(table, index, *item), values::Encode(projection),
               values::SizeOf(projection)};
}

bool ContainsKey(const WriteBuffer& buffer, const std::string& key) {
  const Result<std::optional<std::string>> value = buffer.Get(key);
  return value.ok() && value->has_value();
}

// Replaces one index entry by another and returns the write capacity that this consumes.
HalfUnits AddIndexChange(const Table& table, const Index& index, std::optional<Entry> before,
                         std::optional<Entry> after, WriteSet& write_set) {
  const bool same_key = before.has_value() && after.has_value() && before->key == after->key;
  if (same_key && before->value == after->value) {
    return 0;
  }
  const auto bytes = [](const std::optional<Entry>& entry) {
    return entry.has_value() ? static_cast<std::int64_t>(entry->bytes) : 0;
  };
  write_set.AddSizeDelta(table.id, index.id,
                         (after.has_value() ? 1 : 0) - (before.has_value() ? 1 : 0),
                         bytes(after) - bytes(before));
  HalfUnits units = 0;
  if (same_key) {
    units = WriteUnits(std::max(before->bytes, after->bytes));
  } else {
    units = (before.has_value() ? WriteUnits(before->bytes) : 0) +
            (after.has_value() ? WriteUnits(after->bytes) : 0);
  }
  if (before.has_value() && !same_key && !Planted(Bug::kKeepsOldEntry)) {
    write_set.Erase(std::move(before->key));
  }
  if (after.has_value()) {
    write_set.Put(std::move(after->key), std::move(after->value));
  }
  return units;
}

void AddExpiryChange(const Table& table, const values::Map* before, const values::Map* after,
                     WriteSet& write_set) {
  const auto at = [&table](const values::Map* item) {
    return item == nullptr ? std::nullopt : ExpiryTime(table, *item);
  };
  const std::optional<std::int64_t> old_time = at(before);
  const std::optional<std::int64_t> new_time = at(after);
  if (old_time == new_time) {
    return;
  }
  if (old_time.has_value()) {
    write_set.Erase(ExpiryKey(table, *old_time, *before));
  }
  if (new_time.has_value()) {
    write_set.Put(ExpiryKey(table, *new_time, *after), {});
  }
}

}  // namespace

values::Map ProjectForIndex(const Table& table, const Index& index, const values::Map& item) {
  if (index.projection == ProjectionType::kAll) {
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

void AddIndexEntry(const Table& table, const Index& index, const values::Map& item,
                   WriteSet& write_set) {
  AddIndexChange(table, index, std::nullopt, MakeEntry(table, index, &item), write_set);
}

void AddSecondaryUpdates(const Table& table, const values::Map* before, const values::Map* after,
                         const WriteBuffer& buffer, WriteSet& write_set,
                         ConsumedCapacity& consumed) {
  for (const Index& index : table.indexes) {
    if (index.state == IndexState::kDeleting) {
      continue;
    }
    std::optional<Entry> old_entry = MakeEntry(table, index, before);
    if (old_entry.has_value() && index.state == IndexState::kCreating &&
        !ContainsKey(buffer, old_entry->key)) {
      old_entry.reset();  // The backfill has not reached this item yet.
    }
    const HalfUnits units = AddIndexChange(table, index, std::move(old_entry),
                                           MakeEntry(table, index, after), write_set);
    if (units > 0) {
      (index.local ? consumed.local_index_units : consumed.global_index_units)[index.name] += units;
    }
  }
  if (!table.expiry_attribute.empty()) {
    AddExpiryChange(table, before, after, write_set);
  }
}

std::optional<std::int64_t> ExpiryTime(const Table& table, const values::Map& item) {
  const values::Value* value = item.Find(table.expiry_attribute);
  const auto* number = value == nullptr ? nullptr : value->As<values::Decimal>();
  std::int64_t seconds = 0;
  if (number == nullptr || !number->ToInteger(seconds) || seconds < 0) {
    return std::nullopt;
  }
  return seconds;
}

std::string ExpiryKey(const Table& table, std::int64_t at, const values::Map& item) {
  HF_CHECK(at >= 0, "a negative time would sort after all others");
  std::string key = ExpiryPrefix(table.id, table.expiry_id);
  AppendBigEndian(static_cast<std::uint64_t>(at), sizeof at, key);
  return key.append(StorageKeyForStoredItem(table, item));
}

}  // namespace holdfast::items
