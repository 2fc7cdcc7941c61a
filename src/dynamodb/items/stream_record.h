// The records of a stream. Each describes one change to one item.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/time.h"
#include "dynamodb/items/schema.h"
#include "dynamodb/items/stream.h"
#include "dynamodb/items/write_buffer.h"
#include "dynamodb/values/value.h"

namespace holdfast::items {

// kExpire is a removal by the time to live. The values are stored.
enum class StreamEvent { kInsert, kModify, kRemove, kExpire };

struct StreamRecord {
  SequenceNumber sequence = 0;
  StreamEvent event = StreamEvent::kInsert;
  std::int64_t seconds = 0;  // when the record was written, since 1970
  values::Map key = {};
  // An image is nullopt if the item did not exist, or if the stream's view leaves it out.
  std::optional<values::Map> old_image = {};
  std::optional<values::Map> new_image = {};
  std::size_t bytes = 0;  // the total size of the key and the images
};

// An item before and after a write, where null means that it does not exist.
struct ItemChange {
  const values::Map* before = nullptr;
  const values::Map* after = nullptr;
  bool expired = false;
};

// Adds a pending record to the write set, unless the item is unchanged. The table must have an
// enabled stream, and must outlive the pending record.
void AddStreamRecord(const Table& table, std::string_view storage_key, const ItemChange& change,
                     WriteSet& write_set);
// Returns the stored form (docs/internals/formats/items.md) of a pending record.
std::string FinishRecord(PendingRecord&& record, WallTime now);
// Returns nullopt if the bytes are corrupt.
std::optional<StreamRecord> DecodeRecord(SequenceNumber sequence, std::string_view bytes);

}  // namespace holdfast::items
