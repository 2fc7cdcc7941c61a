// Implements shard iterators and the reading of records.
#include "dynamodb/items/shard_read.h"

#include <algorithm>
#include <memory>
#include <utility>

#include <fmt/format.h>

#include "common/base/check.h"
#include "common/base/planted.h"
#include "dynamodb/items/layout.h"

namespace holdfast::items {
namespace {

Failure TrimmedFailure() {
  return {.code = FailureCode::kTrimmed,
          .message = "The data you are trying to access has been trimmed"};
}

bool HasExpired(const ShardIterator& iterator, const Stream& stream, const ClockAdvances& clock,
                WallTime now) {
  // An iterator is from the future if the system clock has been set back.
  return iterator.generation != stream.iterator_generation ||
         iterator.issued < clock.RealTimeAt(now - kIteratorLifetime) ||
         iterator.issued > clock.RealTimeAt(now);
}

// `end_position` is the position after the shard's last record.
Outcome<SequenceNumber> FindPosition(const Shard& shard, const ShardStart& start,
                                     SequenceNumber end_position, const ClockAdvances& clock,
                                     WallTime now) {
  if (start.kind == ShardStart::Kind::kOldest || start.kind == ShardStart::Kind::kLatest) {
    return start.kind == ShardStart::Kind::kOldest ? shard.horizon : end_position;
  }
  if (start.kind == ShardStart::Kind::kTime) {
    if (start.time > now) {
      return Failure{.message = "Invalid Timestamp: it must not be in the future"};
    }
    const WallTime second = std::chrono::ceil<std::chrono::seconds>(start.time);
    // The position is at most the end, so that no record which is written later is skipped.
    return std::clamp(SequenceNumberAt(clock.RealTimeAt(second)), shard.horizon, end_position);
  }
  // A number after the last record but in the past may be that of a record which a restore has
  // lost. A number in the future would make the iterator skip records that are yet to be written.
  const SequenceNumber highest =
      shard.closed.has_value()
          ? std::max(shard.end, SequenceNumberAt(*shard.closed))
          : std::max({shard.start, end_position - 1, SequenceNumberAt(clock.RealTimeAt(now))});
  if (start.sequence < shard.start || start.sequence > highest) {
    return Failure{.message =
                       "Invalid SequenceNumber: it is not in the range of shard " + shard.id};
  }
  const SequenceNumber position = start.sequence + (start.kind == ShardStart::Kind::kAt ? 0 : 1);
  if (position < shard.horizon) {
    return TrimmedFailure();
  }
  return position;
}

}  // namespace

Failure StreamNotFoundFailure(const StreamName& name) {
  return {.code = FailureCode::kNotFound,
          .message = fmt::format("Requested resource not found: Stream: {} of table {} not found",
                                 name.label, name.table)};
}

Result<SequenceNumber> PositionAfterRecords(const keyspace::View& view, const Stream& stream,
                                            const Shard& shard, SequenceNumber below) {
  if (below <= shard.horizon) {
    return shard.horizon;
  }
  // The forward search comes first, because a backward search in an empty range would have to step
  // over all trimmed records that have not been compacted yet.
  const std::string end = RecordKey(stream.id, shard.number, below);
  std::unique_ptr<keyspace::Cursor> cursor = view.NewCursorBelow(end);
  cursor->SeekAtLeast(RecordKey(stream.id, shard.number, shard.horizon));
  const bool has_records = cursor->valid() && cursor->key() < end;
  if (has_records) {
    cursor = view.NewCursor();
    cursor->SeekBelow(end);
  }
  if (!cursor->status().ok()) {
    return cursor->status().error();
  }
  return has_records ? SequenceOfRecordKey(cursor->key()) + 1 : shard.horizon;
}

Outcome<ShardIterator> SeekShard(const keyspace::View& view, const Catalog& catalog,
                                 const ShardStart& start, WallTime now) {
  const Stream* stream = FindStream(catalog.streams, start.stream);
  if (stream == nullptr) {
    return StreamNotFoundFailure(start.stream);
  }
  const Shard* shard = stream->FindShard(start.shard);
  if (shard == nullptr) {
    return Failure{.code = FailureCode::kNotFound,
                   .message = "Requested resource not found: Shard does not exist"};
  }
  const Result<SequenceNumber> end_position = PositionAfterRecords(view, *stream, *shard);
  if (!end_position.ok()) {
    return StorageFailure(end_position.error().message);
  }
  Outcome<SequenceNumber> position = FindPosition(*shard, start, *end_position, catalog.clock, now);
  if (auto* failure = std::get_if<Failure>(&position)) {
    return std::move(*failure);
  }
  return ShardIterator{.stream = start.stream,
                       .shard = start.shard,
                       .position = std::get<SequenceNumber>(position),
                       .issued = catalog.clock.RealTimeAt(now),
                       .generation = stream->iterator_generation};
}

Outcome<RecordPage> ReadShard(const keyspace::View& view, const Catalog& catalog,
                              const ShardIterator& iterator, std::size_t limit, WallTime now) {
  HF_CHECK(limit > 0, "the caller has validated the limit");
  const Stream* stream = FindStream(catalog.streams, iterator.stream);
  if (stream == nullptr) {
    return StreamNotFoundFailure(iterator.stream);
  }
  if (HasExpired(iterator, *stream, catalog.clock, now)) {
    return Failure{.code = FailureCode::kIteratorExpired,
                   .message = "Iterator expired. Request a new one with GetShardIterator"};
  }
  const Shard* shard = stream->FindShard(iterator.shard);
  if (shard == nullptr ||
      (iterator.position < shard->horizon && !Planted(Bug::kTrimmedRecordsSkipped))) {
    return TrimmedFailure();
  }
  RecordPage page;
  ShardIterator next = iterator;
  next.issued = catalog.clock.RealTimeAt(now);
  const std::string end = PrefixEnd(ShardPrefix(stream->id, shard->number));
  const std::unique_ptr<keyspace::Cursor> cursor = view.NewCursorBelow(end);
  const auto has_more = [&] { return cursor->valid() && cursor->key() < end; };
  std::size_t bytes = 0;
  for (cursor->SeekAtLeast(RecordKey(stream->id, shard->number, iterator.position));
       has_more() && page.records.size() < limit; cursor->Next()) {
    std::optional<StreamRecord> record =
        DecodeRecord(SequenceOfRecordKey(cursor->key()), cursor->value());
    if (!record.has_value()) {
      return StorageFailure("a stream record is damaged");
    }
    bytes += record->bytes;
    if (bytes > kRecordPageBytesMax && !page.records.empty()) {
      break;
    }
    next.position = record->sequence + 1;
    page.records.push_back(std::move(*record));
  }
  if (!cursor->status().ok()) {
    return StorageFailure(cursor->status().error().message);
  }
  if (has_more() || !shard->closed.has_value()) {
    page.next = std::move(next);
  }
  return page;
}

}  // namespace holdfast::items
