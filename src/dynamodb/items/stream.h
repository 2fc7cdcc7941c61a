// The definition of a stream, which records the changes to a table's items. Its records are divided
// into shards by the hash of their partition key.
#pragma once

#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "common/base/time.h"
#include "dynamodb/items/schema.h"
#include "holdfast/result.h"

namespace holdfast::items {

// A sequence number is the real time of its write in nanoseconds since 1970, or the stream's
// previous number plus one if that is greater. Trimming therefore finds old records by their keys,
// and a store that was restored from a backup does not reuse the numbers that were lost.
using SequenceNumber = std::uint64_t;
constexpr SequenceNumber kSequenceNumberMax = std::numeric_limits<std::int64_t>::max();
// Returns the lowest sequence number that may be assigned at this real time.
SequenceNumber SequenceNumberAt(WallTime time);

// Records and closed shards are kept for this long. A stream ends with its last shard.
constexpr Duration kStreamRetention = std::chrono::hours(24);
constexpr std::size_t kShardsMax = 1000;  // for each stream, including closed shards

struct Shard {
  std::uint32_t number = 0;    // unique within its stream, and part of its records' keys
  std::string id = {};         // The ids of a stream's shards sort in the order of their creation.
  std::string parent_id = {};  // empty for the first shard
  // The shard gets the records of the partitions whose hash is in this inclusive range.
  std::uint32_t first_hash = 0;
  std::uint32_t last_hash = std::numeric_limits<std::uint32_t>::max();
  SequenceNumber start = 0;  // less than the numbers of all its records
  // The records below this number have been trimmed. It equals `start` until the first one is, and
  // then it directly follows the number of the last trimmed record.
  SequenceNumber horizon = 0;
  std::optional<WallTime> closed = {};  // the real time
  SequenceNumber end = 0;               // No record of a closed shard has a greater number.

  bool Covers(std::uint32_t hash) const { return first_hash <= hash && hash <= last_hash; }
};

// Identifies a stream, also after its table was deleted.
struct StreamName {
  std::string table = {};
  std::string label = {};  // the time of creation, such as 2026-12-29T09:30:00.125
  friend bool operator==(const StreamName&, const StreamName&) = default;
  friend bool operator<(const StreamName& a, const StreamName& b) {
    return std::tie(a.table, a.label) < std::tie(b.table, b.label);
  }
};

struct Stream {
  std::uint32_t id = 0;  // never reused, and part of its records' keys
  StreamName name = {};
  WallTime created{};
  KeySchema key = {};  // that of the table
  StreamView view = StreamView::kKeysOnly;
  // The shards are in the order of their creation, and there is at least one. While the stream is
  // enabled, exactly one open shard covers each hash.
  std::vector<Shard> shards = {};
  // Iterators that were issued with another generation have expired.
  std::uint64_t iterator_generation = 0;

  bool enabled() const { return !shards.back().closed.has_value(); }
  // Returns null if there is no such shard.
  const Shard* FindShard(std::string_view shard_id) const;
};

// Streams in ascending order of their names.
using StreamList = std::vector<std::shared_ptr<const Stream>>;
// Returns the first stream whose name is not less than `name`.
StreamList::const_iterator LowerBound(const StreamList& streams, const StreamName& name);
// Returns null if there is no such stream.
const Stream* FindStream(const StreamList& streams, const StreamName& name);

// Converts to and from the stored form (docs/internals/formats/items.md).
std::string EncodeStream(const Stream& stream);
Result<Stream> DecodeStream(std::string_view bytes);

}  // namespace holdfast::items
