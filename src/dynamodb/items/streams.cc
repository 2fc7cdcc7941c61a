// Implements the changes to streams and their shards.
#include "dynamodb/items/streams.h"

#include <algorithm>
#include <memory>
#include <numeric>
#include <utility>

#include <fmt/format.h>

#include "common/base/check.h"
#include "common/base/planted.h"
#include "common/base/time_text.h"
#include "dynamodb/items/layout.h"
#include "dynamodb/items/shard_read.h"
#include "dynamodb/items/stream_record.h"

namespace holdfast::items {
namespace {

std::string LabelAt(WallTime time) {
  std::string label = FormatRfc3339(time);
  label.pop_back();  // A label has no time zone.
  return label;
}

// Returns the highest sequence number that the stream has assigned. It is not stored separately,
// which saves a write in each commit.
Result<SequenceNumber> FindLastSequenceNumber(const keyspace::View& view, const Stream& stream) {
  SequenceNumber last = 0;
  for (const Shard& shard : stream.shards) {
    const Result<SequenceNumber> position =
        shard.closed.has_value() || Planted(Bug::kSequenceNumberReused)
            ? shard.horizon
            : PositionAfterRecords(view, stream, shard);
    if (!position.ok()) {
      return position.error();
    }
    last = std::max({last, shard.start, shard.end, *position - 1});
  }
  return last;
}

// Trims the records below `below`, and returns whether there were any. Readers only consult the
// horizon. Maintenance removes the keys after it has been committed, so no reader sees a gap.
Result<bool> TrimShard(const keyspace::View& view, const Stream& stream, Shard& shard,
                       SequenceNumber below, WriteSet& write_set) {
  const Result<SequenceNumber> horizon = PositionAfterRecords(view, stream, shard, below);
  if (!horizon.ok()) {
    return horizon.error();
  }
  if (*horizon == shard.horizon) {
    return false;
  }
  HF_CHECK(*horizon > shard.horizon, "trimmed records do not come back");
  shard.horizon = *horizon;
  write_set.Put(GarbageKey(ShardPrefix(stream.id, shard.number)),
                RecordKey(stream.id, shard.number, shard.horizon));
  return true;
}

// Returns whether the stream has changed.
bool TrimStream(const keyspace::View& view, Stream& stream, WallTime oldest, WriteSet& write_set) {
  bool changed = false;
  std::vector<Shard> kept;
  for (Shard& shard : stream.shards) {
    // The newest shard stays until the others are gone, since it tells whether the stream is
    // enabled.
    const bool may_go = &shard != &stream.shards.back() || kept.empty();
    if (may_go && shard.closed.has_value() && *shard.closed <= oldest) {
      write_set.Put(GarbageKey(ShardPrefix(stream.id, shard.number)), {});
      changed = true;
      continue;
    }
    const Result<bool> trimmed =
        TrimShard(view, stream, shard, SequenceNumberAt(oldest) + 1, write_set);
    changed = changed || (trimmed.ok() && *trimmed);
    kept.push_back(std::move(shard));
  }
  stream.shards = std::move(kept);
  return changed;
}

// Returns the positions of the shards that the fault splits.
Outcome<std::vector<std::size_t>> SelectParents(const Stream& stream, const StreamFault& fault) {
  if (!fault.shard.empty() && stream.FindShard(fault.shard) == nullptr) {
    return Failure{.code = FailureCode::kNotFound,
                   .message = "the stream has no shard " + fault.shard};
  }
  std::vector<std::size_t> parents;
  for (std::size_t i = 0; i < stream.shards.size(); ++i) {
    const Shard& shard = stream.shards[i];
    if (!shard.closed.has_value() && (fault.shard.empty() || fault.shard == shard.id)) {
      parents.push_back(i);
    }
  }
  if (parents.empty()) {
    return Failure{.code = FailureCode::kInUse,
                   .message = stream.enabled() ? "the shard is already closed"
                                               : "the stream is disabled, so it has no open shard"};
  }
  if (stream.shards.size() + parents.size() * static_cast<std::size_t>(fault.children) >
      kShardsMax) {
    return Failure{.code = FailureCode::kLimitExceeded,
                   .message = fmt::format("a stream can have at most {} shards, including those "
                                          "that were closed in the last 24 hours",
                                          kShardsMax)};
  }
  return parents;
}

}  // namespace

Status Streams::Load(const keyspace::View& view) {
  list_.clear();
  last_sequence_.clear();
  const std::string tag(1, kStreamTag);
  const std::unique_ptr<keyspace::Cursor> cursor = view.NewCursor();
  for (cursor->SeekAtLeast(tag); cursor->valid() && cursor->key().starts_with(tag);
       cursor->Next()) {
    Result<Stream> stream = DecodeStream(cursor->value());
    if (!stream.ok()) {
      return stream.error();
    }
    if (stream->enabled()) {
      const Result<SequenceNumber> last = FindLastSequenceNumber(view, *stream);
      if (!last.ok()) {
        return last.error();
      }
      last_sequence_[stream->id] = *last;
    }
    const auto position = LowerBound(list_, stream->name);
    list_.insert(position, std::make_shared<const Stream>(std::move(*stream)));
  }
  return cursor->status();
}

std::string Streams::Open(std::uint32_t id, const Table& table, StreamView view, WallTime now,
                          WriteSet& write_set) {
  Stream stream{
      .id = id, .name = {table.name, LabelAt(now)}, .created = now, .key = table.key, .view = view};
  while (FindStream(list_, stream.name) != nullptr) {
    stream.created += Millis(1);
    stream.name.label = LabelAt(stream.created);
  }
  const bool is_new = last_sequence_.emplace(id, 0).second;
  HF_CHECK(is_new, "the id of a stream is never reused");
  OpenShard(stream, {}, now);
  std::string label = stream.name.label;
  Save(std::move(stream), write_set);
  return label;
}

void Streams::Disable(const Table& table, WallTime now, WriteSet& write_set) {
  Stream stream = EnabledStream(table);
  for (Shard& shard : stream.shards) {
    if (!shard.closed.has_value()) {
      CloseShard(stream, shard, now);
    }
  }
  last_sequence_.erase(stream.id);
  Save(std::move(stream), write_set);
}

void Streams::Append(std::vector<PendingRecord>&& records, WallTime now, WriteSet& write_set) {
  for (PendingRecord& record : records) {
    const Stream& stream = EnabledStream(*record.table);
    const auto shard =
        std::find_if(stream.shards.begin(), stream.shards.end(), [&record](const Shard& one) {
          return (!one.closed.has_value() || Planted(Bug::kClosedShardGetsRecords)) &&
                 one.Covers(record.partition_hash);
        });
    HF_CHECK(shard != stream.shards.end(), "an enabled stream has an open shard for each hash");
    write_set.Put(RecordKey(stream.id, shard->number, NextSequenceNumber(stream, now)),
                  FinishRecord(std::move(record), now));
  }
}

void Streams::TrimExpired(const keyspace::View& view, WallTime now, WriteSet& write_set) {
  const WallTime oldest = clock_.RealTimeAt(now - kStreamRetention);
  for (const std::shared_ptr<const Stream>& before : StreamList(list_)) {
    Stream stream = *before;
    if (TrimStream(view, stream, oldest, write_set)) {
      Save(std::move(stream), write_set);
    }
  }
}

Outcome<ShardChanges> Streams::Inject(const StreamFault& fault, const keyspace::View& view,
                                      WallTime now, WriteSet& write_set) {
  const Stream* found = FindStream(list_, fault.stream);
  if (found == nullptr) {
    return StreamNotFoundFailure(fault.stream);
  }
  Stream stream = *found;
  Outcome<ShardChanges> changes = ShardChanges{};
  switch (fault.kind) {
    case StreamFault::Kind::kSplit:
      changes = Split(stream, fault, now);
      break;
    case StreamFault::Kind::kExpireIterators:
      ++stream.iterator_generation;
      break;
    case StreamFault::Kind::kTrim:
      HF_CHECK(fault.through <= kSequenceNumberMax, "the next number does not overflow");
      for (Shard& shard : stream.shards) {
        const Result<bool> trimmed = TrimShard(view, stream, shard, fault.through + 1, write_set);
        if (!trimmed.ok()) {
          return StorageFailure(trimmed.error().message);
        }
      }
      break;
  }
  if (std::holds_alternative<ShardChanges>(changes)) {
    Save(std::move(stream), write_set);
  }
  return changes;
}

const Stream& Streams::EnabledStream(const Table& table) const {
  HF_CHECK(table.has_enabled_stream(), "the table has an enabled stream");
  const Stream* stream = FindStream(list_, {table.name, table.stream->label});
  HF_CHECK(stream != nullptr && stream->enabled(), "a table and its stream change together");
  return *stream;
}

SequenceNumber Streams::NextSequenceNumber(const Stream& stream, WallTime now) {
  SequenceNumber& last = last_sequence_.at(stream.id);
  last = std::max(last + 1, SequenceNumberAt(clock_.RealTimeAt(now)));
  return last;
}

void Streams::OpenShard(Stream& stream, Shard&& shard, WallTime now) {
  shard.number = stream.shards.empty() ? 0 : stream.shards.back().number + 1;
  shard.start = NextSequenceNumber(stream, now);
  shard.horizon = shard.start;
  // The Kinesis adapter reads the creation time, in milliseconds, from the middle of the id.
  constexpr SequenceNumber kNanosPerMilli = 1'000'000;
  shard.id = fmt::format("shardId-{:020}-{:08x}", shard.start / kNanosPerMilli, shard.number);
  stream.shards.push_back(std::move(shard));
}

void Streams::CloseShard(const Stream& stream, Shard& shard, WallTime now) const {
  shard.closed = clock_.RealTimeAt(now);
  shard.end = last_sequence_.at(stream.id);
}

Outcome<ShardChanges> Streams::Split(Stream& stream, const StreamFault& fault, WallTime now) {
  HF_CHECK(fault.children == 1 || fault.children == 2, "the caller has validated the fault");
  Outcome<std::vector<std::size_t>> parents = SelectParents(stream, fault);
  if (auto* failure = std::get_if<Failure>(&parents)) {
    return std::move(*failure);
  }
  ShardChanges changes;
  for (const std::size_t position : std::get<std::vector<std::size_t>>(parents)) {
    CloseShard(stream, stream.shards[position], now);
    const Shard parent = stream.shards[position];
    changes.closed.push_back(parent.id);
    const auto open_child = [&](std::uint32_t first, std::uint32_t last) {
      OpenShard(stream, {.parent_id = parent.id, .first_hash = first, .last_hash = last}, now);
      changes.opened.push_back(stream.shards.back().id);
    };
    const std::uint32_t middle =
        fault.children == 1 ? parent.last_hash : std::midpoint(parent.first_hash, parent.last_hash);
    open_child(parent.first_hash, middle);
    if (middle != parent.last_hash) {
      open_child(middle + 1, parent.last_hash);
    }
  }
  return changes;
}

void Streams::Save(Stream&& stream, WriteSet& write_set) {
  auto position = LowerBound(list_, stream.name);
  if (position != list_.end() && (*position)->name == stream.name) {
    position = list_.erase(position);
  }
  if (stream.shards.empty()) {
    write_set.Erase(StreamKey(stream.id));
  } else {
    write_set.Put(StreamKey(stream.id), EncodeStream(stream));
    list_.insert(position, std::make_shared<const Stream>(std::move(stream)));
  }
}

}  // namespace holdfast::items
