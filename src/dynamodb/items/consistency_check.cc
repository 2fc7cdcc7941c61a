// Implements the consistency check by recomputing all secondary data from the items.
#include "dynamodb/items/consistency_check.h"

#include <memory>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "dynamodb/items/index_updates.h"
#include "dynamodb/items/keys.h"
#include "dynamodb/items/layout.h"
#include "dynamodb/items/stream_record.h"
#include "dynamodb/items/streams.h"
#include "dynamodb/items/tables.h"
#include "dynamodb/values/codec.h"

namespace holdfast::items {
namespace {

class Checker {
 public:
  Checker(const keyspace::View& view, std::size_t findings_max)
      : view_(view), findings_max_(findings_max) {}

  Result<ConsistencyReport> Run() {
    if (const Result<std::optional<Format>> format = ReadFormat(view_); !format.ok()) {
      return format.error();
    }
    const std::string tag(1, kTableTag);
    const std::unique_ptr<keyspace::Cursor> cursor = view_.NewCursor();
    for (cursor->SeekAtLeast(tag); cursor->valid() && cursor->key().substr(0, 1) == tag;
         cursor->Next()) {
      const Result<Table> table = DecodeTable(cursor->value());
      if (!table.ok()) {
        return table.error();
      }
      ++report_.tables;
      if (table->has_enabled_stream()) {
        enabled_streams_.insert({table->name, table->stream->label});
      }
      CheckTable(*table);
    }
    if (!cursor->status().ok()) {
      return cursor->status().error();
    }
    if (const Status checked = CheckStreams(); !checked.ok()) {
      return checked.error();
    }
    return std::move(report_);
  }

 private:
  Status CheckStreams() {
    Streams streams;
    if (const Status loaded = streams.Load(view_); !loaded.ok()) {
      return loaded;
    }
    for (const std::shared_ptr<const Stream>& stream : streams.all()) {
      if (stream->enabled() && enabled_streams_.erase(stream->name) == 0) {
        Report("{}: stream {} is enabled without a table", stream->name.table, stream->name.label);
      }
      for (const Shard& shard : stream->shards) {
        CheckShard(*stream, shard);
      }
    }
    for (const StreamName& name : enabled_streams_) {
      Report("{}: stream {} is missing", name.table, name.label);
    }
    return {};
  }

  void CheckShard(const Stream& stream, const Shard& shard) {
    const std::string base = ShardPrefix(stream.id, shard.number);
    const std::unique_ptr<keyspace::Cursor> cursor = view_.NewCursor();
    for (cursor->SeekAtLeast(RecordKey(stream.id, shard.number, shard.horizon));
         cursor->valid() && cursor->key().starts_with(base); cursor->Next()) {
      const SequenceNumber sequence = SequenceOfRecordKey(cursor->key());
      if (!DecodeRecord(sequence, cursor->value()).has_value()) {
        Report("{}: a record of stream {} is damaged", stream.name.table, stream.name.label);
      } else if (shard.closed.has_value() && sequence > shard.end) {
        Report("{}: {} has a record after its end", stream.name.table, shard.id);
      }
    }
  }

  void CheckTable(const Table& table) {
    Sizes found;
    std::int64_t expiring_items = 0;
    const std::string base = ItemPrefix(table.id);
    const std::unique_ptr<keyspace::Cursor> cursor = view_.NewCursor();
    for (cursor->SeekAtLeast(base); cursor->valid() && cursor->key().substr(0, base.size()) == base;
         cursor->Next()) {
      ++report_.items;
      const std::optional<values::Map> item = values::Decode(cursor->value());
      if (!item.has_value()) {
        Report("{}: an item is damaged", table.name);
        continue;
      }
      if (std::holds_alternative<ActionError>(StorageKeyForItem(table, *item)) ||
          StorageKeyForStoredItem(table, *item) != cursor->key()) {
        Report("{}: an item is stored under another item's key", table.name);
        continue;
      }
      Add(found[0], *item);
      for (const Index& index : table.indexes) {
        if (index.state == IndexState::kActive) {
          CheckEntry(table, index, *item, found[index.id]);
        }
      }
      if (!table.expiry_attribute.empty() && ExpiryTime(table, *item).has_value()) {
        ++expiring_items;
        if (table.expiry_backfilled) {
          Expect(ExpiryKey(table, *ExpiryTime(table, *item), *item), {}, table.name,
                 "time to live");
        }
      }
    }
    CheckSizes(table, found);
    if (table.expiry_backfilled && !table.expiry_attribute.empty() &&
        CountKeys(ExpiryPrefix(table.id, table.expiry_id)) != expiring_items) {
      Report("{}: there are time-to-live entries without an item", table.name);
    }
  }

  static void Add(Size& size, const values::Map& item) {
    ++size.count;
    size.bytes += static_cast<std::int64_t>(values::SizeOf(item));
  }

  void CheckEntry(const Table& table, const Index& index, const values::Map& item, Size& size) {
    if (!IsInIndex(index, item)) {
      return;
    }
    ++report_.entries;
    const values::Map projection = ProjectForIndex(table, index, item);
    Add(size, projection);
    Expect(IndexEntryKey(table, index, item), values::Encode(projection), table.name, index.name);
  }

  void Expect(const std::string& key, const std::string& value, const std::string& table,
              const std::string& where) {
    const Result<std::optional<std::string>> stored = view_.Get(key);
    if (!stored.ok() || *stored != value) {
      Report("{}: an item does not match its entry in {}", table, where);
    }
  }

  void CheckSizes(const Table& table, const Sizes& found) {
    const Result<std::optional<std::string>> bytes = view_.Get(SizesKey(table.id));
    Sizes stored = bytes.ok() && bytes->has_value() ? DecodeSizes(**bytes) : Sizes();
    for (const auto& [id, size] : found) {
      if (stored[id].count != size.count || stored[id].bytes != size.bytes) {
        Report("{}: found {} items of {} bytes, but the stored counts are {} items of {} bytes",
               table.name, size.count, size.bytes, stored[id].count, stored[id].bytes);
      }
    }
    for (const Index& index : table.indexes) {
      const auto size = found.find(index.id);
      const std::int64_t expected = size == found.end() ? 0 : size->second.count;
      if (index.state == IndexState::kActive &&
          CountKeys(IndexPrefix(table.id, index.id)) != expected) {
        Report("{}: index {} has entries without an item", table.name, index.name);
      }
    }
  }

  std::int64_t CountKeys(const std::string& base) const {
    std::int64_t count = 0;
    const std::unique_ptr<keyspace::Cursor> cursor = view_.NewCursor();
    for (cursor->SeekAtLeast(base); cursor->valid() && cursor->key().substr(0, base.size()) == base;
         cursor->Next()) {
      ++count;
    }
    return count;
  }

  template <typename... T>
  void Report(fmt::format_string<T...> text, T&&... arguments) {
    if (report_.findings.size() < findings_max_) {
      report_.findings.push_back(fmt::format(text, std::forward<T>(arguments)...));
    }
  }

  const keyspace::View& view_;
  const std::size_t findings_max_;
  std::set<StreamName> enabled_streams_;  // according to the tables
  ConsistencyReport report_;
};

}  // namespace

Result<ConsistencyReport> CheckConsistency(const keyspace::Keyspace& keyspace,
                                           std::size_t findings_max) {
  const std::unique_ptr<keyspace::View> view = keyspace.NewView();
  return Checker(*view, findings_max).Run();
}

}  // namespace holdfast::items
