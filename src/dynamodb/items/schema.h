// The definition of a table: its keys, its indexes and its settings.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common/base/archive.h"
#include "common/base/time.h"
#include "dynamodb/values/value.h"
#include "holdfast/result.h"

namespace holdfast::items {

// The name and type of a key attribute.
struct KeyPart {
  std::string name = {};
  values::Type type = values::Type::kString;  // kString, kNumber or kBinary
  friend bool operator==(const KeyPart&, const KeyPart&) = default;
};

// A table or a local index has one partition key attribute, and at most one sort key attribute. A
// global index may have up to kKeyAttributesMax of each.
struct KeySchema {
  std::vector<KeyPart> partition = {};
  std::vector<KeyPart> sort = {};  // empty if there is no sort key
  friend bool operator==(const KeySchema&, const KeySchema&) = default;

  // Returns whether the attribute is part of the partition key or of the sort key.
  bool Contains(std::string_view attribute) const;
};
// These store only the first attribute of each key, as format 1 does. EncodeTable appends the
// others.
void Archive(ArchiveWriter& a, KeySchema& key);
void Archive(ArchiveReader& a, KeySchema& key);
constexpr std::size_t kKeyAttributesMax = 4;
// The limits apply to all attributes of a key together.
constexpr std::size_t kPartitionKeyBytesMax = 2048;
constexpr std::size_t kSortKeyBytesMax = 1024;

// Provisioned capacity units per second. They are stored but never enforced, and are zero for
// on-demand billing.
struct Throughput {
  std::int64_t read = 0;
  std::int64_t write = 0;
  friend bool operator==(const Throughput&, const Throughput&) = default;
};

enum class ProjectionType { kAll, kKeysOnly, kInclude };
// An index is kCreating until its backfill has finished. The values of both enums are stored.
enum class IndexState { kCreating, kActive, kDeleting };

struct Index {
  std::uint32_t id = 0;  // unique within its table, and never reused
  std::string name = {};
  KeySchema key = {};
  bool local = false;  // A local index shares the table's partition key.
  ProjectionType projection = ProjectionType::kAll;
  std::vector<std::string> included = {};  // the non-key attributes, for kInclude
  Throughput throughput = {};
  IndexState state = IndexState::kActive;
  // The number and total size of the entries. Only WithSizes sets them.
  std::int64_t count = 0;
  std::int64_t bytes = 0;
};

// What the records of a stream contain besides the item's key. The values are stored.
enum class StreamView { kKeysOnly, kNewImage, kOldImage, kNewAndOldImages };
constexpr bool EnumInRange(StreamView view) {
  return view <= StreamView::kNewAndOldImages;
}

// The stream that was last enabled on a table. stream.h has its full definition.
struct LatestStream {
  std::string label = {};  // The store assigns it.
  StreamView view = StreamView::kKeysOnly;
  bool enabled = true;
};

struct Table {
  std::uint32_t id = 0;  // never reused
  std::string name = {};
  std::string uuid = {};
  WallTime created{};
  KeySchema key = {};
  std::vector<Index> indexes = {};
  std::uint32_t next_index = 1;
  bool pays_per_request = false;
  Throughput throughput = {};
  bool deletion_protected = false;
  std::string expiry_attribute = {};  // the time-to-live attribute; empty if disabled
  std::uint32_t expiry_id = 0;        // allocated from `next_index`
  bool expiry_backfilled = true;      // False until all older items have expiry records.
  std::vector<std::pair<std::string, std::string>> tags = {};
  // Settings that have no effect here but that clients read back. Each is a name and a JSON value.
  std::vector<std::pair<std::string, std::string>> passive_settings = {};
  std::optional<LatestStream> stream = {};  // nullopt if the table has never had one
  std::int64_t count = 0;
  std::int64_t bytes = 0;

  // Returns null if the table has no such index.
  const Index* FindIndex(std::string_view index) const;
  bool has_enabled_stream() const { return stream.has_value() && stream->enabled; }
};

// Converts to and from the stored form (docs/internals/formats/items.md), which omits counts and
// sizes.
std::string EncodeTable(const Table& table);
Result<Table> DecodeTable(std::string_view bytes);

}  // namespace holdfast::items
