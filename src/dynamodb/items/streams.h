// The writer's view of all streams, including uncommitted changes. It assigns sequence numbers, and
// opens, closes and trims shards.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "common/base/time.h"
#include "dynamodb/items/clock_advances.h"
#include "dynamodb/items/requests.h"
#include "dynamodb/items/schema.h"
#include "dynamodb/items/stream.h"
#include "dynamodb/items/write_buffer.h"
#include "dynamodb/keyspace/keyspace.h"
#include "holdfast/result.h"

namespace holdfast::items {

// An event that DynamoDB causes on its own schedule, and that a test of a consumer causes on
// demand.
struct StreamFault {
  enum class Kind { kSplit, kExpireIterators, kTrim };
  Kind kind = Kind::kSplit;
  StreamName stream = {};
  std::string shard = {};                       // for kSplit; empty selects every open shard
  int children = 2;                             // for kSplit; 1 or 2
  SequenceNumber through = kSequenceNumberMax;  // for kTrim; the last record to remove
};
// The ids of the shards that a fault has closed and opened.
struct ShardChanges {
  std::vector<std::string> closed = {};
  std::vector<std::string> opened = {};
};

// The methods that take a write set change the streams in memory, and add the same changes to the
// write set. A `view` must show everything that is committed.
class Streams {
 public:
  Status Load(const keyspace::View& view);

  const StreamList& all() const { return list_; }
  // Load keeps the advances, because they belong to the process.
  ClockAdvances& clock() { return clock_; }

  // Creates a stream with one shard for the table, and returns its label. `id` must be unused.
  std::string Open(std::uint32_t id, const Table& table, StreamView view, WallTime now,
                   WriteSet& write_set);
  // Closes all shards of the table's enabled stream.
  void Disable(const Table& table, WallTime now, WriteSet& write_set);

  // Gives each record a sequence number, and stores it in the open shard of its partition.
  void Append(std::vector<PendingRecord>&& records, WallTime now, WriteSet& write_set);

  // Trims the records and removes the closed shards that are older than kStreamRetention. A shard
  // that cannot be read is left for the next call.
  void TrimExpired(const keyspace::View& view, WallTime now, WriteSet& write_set);

  // After a failure, nothing has changed and `write_set` must be discarded.
  Outcome<ShardChanges> Inject(const StreamFault& fault, const keyspace::View& view, WallTime now,
                               WriteSet& write_set);

 private:
  const Stream& EnabledStream(const Table& table) const;
  SequenceNumber NextSequenceNumber(const Stream& stream, WallTime now);
  // Appends `shard`, of which only the parent and the hashes are set.
  void OpenShard(Stream& stream, Shard&& shard, WallTime now);
  void CloseShard(const Stream& stream, Shard& shard, WallTime now) const;
  Outcome<ShardChanges> Split(Stream& stream, const StreamFault& fault, WallTime now);
  // Adds or replaces the stream, or removes it if it has no shards left.
  void Save(Stream&& stream, WriteSet& write_set);

  StreamList list_;
  ClockAdvances clock_;
  // The highest number that each enabled stream has assigned, keyed by stream id.
  std::map<std::uint32_t, SequenceNumber> last_sequence_;
};

}  // namespace holdfast::items
