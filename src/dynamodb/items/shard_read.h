// Reads the records of one shard. The cost of each function depends only on what it returns, not on
// the number of records in the shard.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/base/time.h"
#include "dynamodb/items/catalog.h"
#include "dynamodb/items/requests.h"
#include "dynamodb/items/stream.h"
#include "dynamodb/items/stream_record.h"
#include "dynamodb/keyspace/keyspace.h"

namespace holdfast::items {

constexpr Duration kIteratorLifetime = std::chrono::minutes(15);
constexpr std::size_t kRecordPageBytesMax = std::size_t{1} << 20U;

// A position in a shard. The store keeps no state for it, so it stays valid across a restart.
struct ShardIterator {
  StreamName stream = {};
  std::string shard = {};
  SequenceNumber position = 0;   // The next record is the first with at least this number.
  WallTime issued{};             // the real time
  std::uint64_t generation = 0;  // see Stream::iterator_generation
};

// The position at which a new iterator starts.
struct ShardStart {
  enum class Kind { kOldest, kLatest, kAt, kAfter, kTime };
  StreamName stream = {};
  std::string shard = {};
  Kind kind = Kind::kOldest;
  SequenceNumber sequence = 0;  // for kAt and kAfter
  // kTime starts at the first record whose time, in whole seconds, is not before this one.
  WallTime time{};
};

struct RecordPage {
  std::vector<StreamRecord> records = {};
  std::optional<ShardIterator> next = {};  // nullopt at the end of a closed shard
};

// `view` must be at least as new as `catalog`. Fails with kNotFound, kTrimmed, or kValidation for a
// sequence number that cannot belong to the shard or a time in the future.
Outcome<ShardIterator> SeekShard(const keyspace::View& view, const Catalog& catalog,
                                 const ShardStart& start, WallTime now);
// Reads at most `limit` records and kRecordPageBytesMax bytes. It never skips a record: if the next
// one has been trimmed, it fails with kTrimmed. It may also fail with kIteratorExpired or
// kNotFound.
Outcome<RecordPage> ReadShard(const keyspace::View& view, const Catalog& catalog,
                              const ShardIterator& iterator, std::size_t limit, WallTime now);

// Returns the number that follows the shard's last untrimmed record below `below`, or the shard's
// horizon if there is no such record.
Result<SequenceNumber> PositionAfterRecords(const keyspace::View& view, const Stream& stream,
                                            const Shard& shard,
                                            SequenceNumber below = kSequenceNumberMax);

// Returns DynamoDB's failure for a stream that does not exist.
Failure StreamNotFoundFailure(const StreamName& name);

}  // namespace holdfast::items
