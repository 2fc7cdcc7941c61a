// Implements the background work of the store.
#include "dynamodb/items/maintenance.h"

#include <algorithm>
#include <memory>
#include <vector>

#include "common/base/check.h"
#include "common/base/planted.h"
#include "dynamodb/items/index_updates.h"
#include "dynamodb/items/keys.h"
#include "dynamodb/items/layout.h"
#include "dynamodb/items/stream_record.h"
#include "dynamodb/items/tokens.h"
#include "dynamodb/values/codec.h"

namespace holdfast::items {
namespace {

// Like DynamoDB, the store ignores expiry times that are more than five years old, because they are
// probably mistakes.
constexpr std::int64_t kExpiryAgeMax = std::int64_t{5} * 365 * 24 * 3600;

// Trimming a shard removes a range of keys, which is too costly to do every second.
constexpr Duration kTrimInterval = std::chrono::minutes(1);

// Removes one range of deleted keys, since each removal needs its own sync. Returns true if more
// ranges remain.
bool RemoveGarbage(keyspace::Keyspace& keyspace, WriteBuffer& buffer) {
  std::string marker;
  std::string end;
  bool more = false;
  {
    // The view ends before the removal, because the keyspace keeps the files that a view can see.
    const std::unique_ptr<keyspace::View> view = keyspace.NewView();
    const std::unique_ptr<keyspace::Cursor> cursor = view->NewCursor();
    const auto found = [&] { return cursor->valid() && cursor->key().starts_with(kGarbageTag); };
    cursor->SeekAtLeast(GarbageKey({}));
    if (!found()) {
      return false;
    }
    marker = cursor->key();
    end = cursor->value();
    cursor->Next();
    more = found();
  }
  const std::string range = marker.substr(1);
  if (keyspace.RemoveRange(range, end.empty() ? PrefixEnd(range) : end).ok()) {
    WriteSet write_set;
    write_set.Erase(std::move(marker));
    buffer.Add(std::move(write_set));
  }
  return more;
}

void BackfillIndexEntry(const Table& table, const Index& index, const values::Map& item,
                        const WriteBuffer& buffer, WriteSet& write_set) {
  if (!IsInIndex(index, item)) {
    return;
  }
  // An item that was written after the index was added already has its entry.
  const Result<std::optional<std::string>> entry = buffer.Get(IndexEntryKey(table, index, item));
  if (entry.ok() && !entry->has_value()) {
    AddIndexEntry(table, index, item, write_set);
  }
}

// Returns the item of an expiry record, unless it is gone or has a different expiry time by now.
std::optional<values::Map> FindExpiredItem(const Table& table, std::int64_t at,
                                           const std::string& storage_key,
                                           const WriteBuffer& buffer) {
  const Result<std::optional<std::string>> bytes = buffer.Get(storage_key);
  if (!bytes.ok() || !bytes->has_value()) {
    return std::nullopt;
  }
  std::optional<values::Map> item = values::Decode(**bytes);
  const bool expired =
      item.has_value() && HasPrimaryKey(table, *item) && ExpiryTime(table, *item) == at;
  return expired ? item : std::nullopt;
}

// The state on which expired items are deleted.
struct ExpiryContext {
  const keyspace::View& view;
  Streams& streams;
  WriteBuffer& buffer;
  const StorageKeySet& held;
  WallTime now;
};

void DeleteExpiredItems(const ExpiryContext& context, const Table& table, int& limit) {
  WriteBuffer& buffer = context.buffer;
  const std::int64_t now_s =
      std::chrono::duration_cast<std::chrono::seconds>(context.now.time_since_epoch()).count();
  const std::string base = ExpiryPrefix(table.id, table.expiry_id);
  const auto at = [&base](std::int64_t seconds) {
    std::string key = base;
    AppendBigEndian(static_cast<std::uint64_t>(std::max<std::int64_t>(0, seconds)), sizeof seconds,
                    key);
    return key;
  };
  const std::string end = at(now_s);
  const std::unique_ptr<keyspace::Cursor> cursor = context.view.NewCursor();
  for (cursor->SeekAtLeast(at(now_s - kExpiryAgeMax));
       cursor->valid() && cursor->key() < end && limit > 0; cursor->Next()) {
    const std::string_view rest = cursor->key().substr(base.size());
    const auto seconds = static_cast<std::int64_t>(ReadBigEndian(rest.substr(0, sizeof now_s)));
    const std::string storage_key(rest.substr(std::min(rest.size(), sizeof now_s)));
    if (context.held.count(storage_key) > 0) {
      continue;
    }
    --limit;
    WriteSet write_set;
    if (const std::optional<values::Map> item =
            FindExpiredItem(table, seconds, storage_key, buffer)) {
      ConsumedCapacity ignored;
      write_set.Erase(storage_key);
      write_set.AddSizeDelta(table.id, 0, -1, -static_cast<std::int64_t>(values::SizeOf(*item)));
      AddSecondaryUpdates(table, &*item, nullptr, buffer, write_set, ignored);
      if (table.has_enabled_stream() && !Planted(Bug::kExpiryIsNotRecorded)) {
        AddStreamRecord(table, storage_key, {.before = &*item, .expired = true}, write_set);
        context.streams.Append(std::exchange(write_set.records, {}), context.now, write_set);
      }
    } else {
      write_set.Erase(std::string(cursor->key()));
    }
    buffer.Add(std::move(write_set));
  }
}

}  // namespace

bool Maintenance::Backfill(const keyspace::View& view, const Table& table, std::uint32_t id,
                           WriteBuffer& buffer, int& limit) {
  const std::string base = ItemPrefix(table.id);
  std::string& position = positions_.try_emplace({table.id, id}, base).first->second;
  const auto index = std::find_if(table.indexes.begin(), table.indexes.end(),
                                  [id](const Index& one) { return one.id == id; });
  const std::unique_ptr<keyspace::Cursor> cursor = view.NewCursor();
  for (cursor->SeekAtLeast(position + '\0');
       cursor->valid() && cursor->key().substr(0, base.size()) == base; cursor->Next()) {
    if (limit-- <= 0) {
      return false;
    }
    position = cursor->key();
    const std::optional<values::Map> item = values::Decode(cursor->value());
    if (!item.has_value() || !HasPrimaryKey(table, *item)) {
      continue;  // CheckConsistency reports corrupt items.
    }
    WriteSet write_set;
    if (index != table.indexes.end()) {
      BackfillIndexEntry(table, *index, *item, buffer, write_set);
    } else if (const std::optional<std::int64_t> at = ExpiryTime(table, *item)) {
      write_set.Put(ExpiryKey(table, *at, *item), {});
    }
    buffer.Add(std::move(write_set));
  }
  positions_.erase({table.id, id});
  return cursor->status().ok();
}

bool Maintenance::BackfillAll(const keyspace::View& view, Tables& tables, WriteBuffer& buffer,
                              int& limit) {
  std::vector<std::shared_ptr<const Table>> unfinished;  // The loop below replaces tables.
  for (const auto& [name, table] : tables.all()) {
    if (!table->expiry_backfilled ||
        std::any_of(table->indexes.begin(), table->indexes.end(),
                    [](const Index& index) { return index.state == IndexState::kCreating; })) {
      unfinished.push_back(table);
    }
  }
  for (const std::shared_ptr<const Table>& before : unfinished) {
    Table table = *before;
    // Each completed backfill is recorded immediately, because the next one may reach the limit.
    const auto finish = [&] {
      WriteSet write_set;
      tables.Replace(Table(table), write_set);
      buffer.Add(std::move(write_set));
      changed_definitions_ = true;
    };
    for (Index& index : table.indexes) {
      if (index.state == IndexState::kCreating) {
        if (!Backfill(view, *before, index.id, buffer, limit)) {
          return false;
        }
        index.state = IndexState::kActive;
        finish();
      }
    }
    if (!table.expiry_backfilled) {
      if (!Backfill(view, *before, table.expiry_id, buffer, limit)) {
        return false;
      }
      table.expiry_backfilled = true;
      finish();
    }
  }
  return true;
}

bool Maintenance::TrimStreams(const keyspace::View& view, Streams& streams, WriteBuffer& buffer,
                              WallTime now) {
  // The system clock may have been set back.
  if (std::chrono::abs(now - last_trim_) < kTrimInterval) {
    return false;
  }
  last_trim_ = now;
  WriteSet write_set;
  streams.TrimExpired(view, now, write_set);
  const bool trimmed = !write_set.changes.empty();
  buffer.Add(std::move(write_set));
  changed_definitions_ = changed_definitions_ || trimmed;
  return trimmed;
}

bool Maintenance::Run(keyspace::Keyspace& keyspace, Tables& tables, WriteBuffer& buffer,
                      const StorageKeySet& held, WallTime now, int limit) {
  HF_CHECK(buffer.empty(), "maintenance reads a view, which lacks uncommitted writes");
  changed_definitions_ = false;
  // Garbage is removed first, because trimming may write the same marker again with a new value.
  bool more_garbage = RemoveGarbage(keyspace, buffer);
  const std::unique_ptr<keyspace::View> view = keyspace.NewView();
  more_garbage = TrimStreams(*view, tables.streams(), buffer, now) || more_garbage;
  if (!BackfillAll(*view, tables, buffer, limit)) {
    return true;
  }
  for (const auto& [name, table] : tables.all()) {
    if (!table->expiry_attribute.empty()) {
      DeleteExpiredItems({*view, tables.streams(), buffer, held, now}, *table, limit);
    }
  }
  WriteSet write_set;
  limit -= DeleteExpiredTokens(*view, buffer, now, limit, write_set);
  buffer.Add(std::move(write_set));
  return more_garbage || limit <= 0;
}

}  // namespace holdfast::items
