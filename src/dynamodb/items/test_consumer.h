// A stream consumer for tests. Like the Kinesis Client Library, it finishes a shard before it
// starts the children, and resumes from its last record when its iterator has expired.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "dynamodb/items/store.h"

namespace holdfast::items {

class TestConsumer {
 public:
  explicit TestConsumer(StreamName stream) : stream_(std::move(stream)) {}

  // Returns the records that have been committed since the last call. It reads pages of `limit`.
  Outcome<std::vector<StreamRecord>> Poll(const Store& store, WallTime now,
                                          std::size_t limit = 1000) {
    const Reader reader = store.Read();
    const Stream* stream = FindStream(reader.streams(), stream_);
    if (stream == nullptr) {
      return StreamNotFoundFailure(stream_);
    }
    std::vector<StreamRecord> records;
    for (const Shard& shard : stream->shards) {  // Parents come before their children.
      Progress& progress = shards_[shard.id];
      for (bool more = !progress.finished; more;) {
        Outcome<RecordPage> outcome = ReadPage(reader, shard.id, limit, now);
        if (auto* failure = std::get_if<Failure>(&outcome)) {
          return std::move(*failure);
        }
        auto& page = std::get<RecordPage>(outcome);
        progress.iterator = page.next;
        progress.finished = !page.next.has_value();
        more = !progress.finished && !page.records.empty();
        for (StreamRecord& record : page.records) {
          progress.checkpoint = record.sequence;
          records.push_back(std::move(record));
        }
      }
    }
    return records;
  }

 private:
  struct Progress {
    std::optional<ShardIterator> iterator;
    std::optional<SequenceNumber> checkpoint;
    bool finished = false;
  };

  Outcome<RecordPage> ReadPage(const Reader& reader, const std::string& shard, std::size_t limit,
                               WallTime now) const {
    const Progress& progress = shards_.at(shard);
    if (progress.iterator.has_value()) {
      Outcome<RecordPage> page = reader.ReadShard(*progress.iterator, limit, now);
      const auto* failure = std::get_if<Failure>(&page);
      if (failure == nullptr || failure->code != FailureCode::kIteratorExpired) {
        return page;
      }
    }
    const auto kind =
        progress.checkpoint.has_value() ? ShardStart::Kind::kAfter : ShardStart::Kind::kOldest;
    Outcome<ShardIterator> iterator =
        reader.SeekShard(ShardStart{stream_, shard, kind, progress.checkpoint.value_or(0)}, now);
    if (auto* failure = std::get_if<Failure>(&iterator)) {
      return std::move(*failure);
    }
    return reader.ReadShard(std::get<ShardIterator>(iterator), limit, now);
  }

  StreamName stream_;
  std::map<std::string, Progress> shards_;
};

}  // namespace holdfast::items
