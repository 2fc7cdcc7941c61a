// Encodes, decodes and finds stream definitions.
#include "dynamodb/items/stream.h"

#include <algorithm>

#include "common/base/archive.h"
#include "common/base/check.h"
#include "common/base/errors.h"

namespace holdfast::items {

// These must be outside the unnamed namespace, so that argument-dependent lookup finds them.
template <class A>
static void Archive(A& a, Shard& shard) {
  a(shard.number, shard.id, shard.parent_id, shard.first_hash, shard.last_hash, shard.start,
    shard.horizon, shard.closed, shard.end);
}
template <class A>
static void Archive(A& a, Stream& stream) {
  a(stream.id, stream.name.table, stream.name.label, stream.created, stream.key, stream.view,
    stream.shards, stream.iterator_generation);
}

namespace {

// Returns whether each hash belongs to exactly one open shard, or no shard is open.
bool HasValidShards(const Stream& stream) {
  std::vector<std::pair<std::uint32_t, std::uint32_t>> open;
  for (const Shard& shard : stream.shards) {
    if (!shard.closed.has_value()) {
      open.emplace_back(shard.first_hash, shard.last_hash);
    }
  }
  std::sort(open.begin(), open.end());
  std::uint64_t next = 0;
  for (const auto& [first, last] : open) {
    if (first != next || last < first) {
      return false;
    }
    next = std::uint64_t{last} + 1;
  }
  return !stream.shards.empty() && next == (stream.enabled() ? std::uint64_t{1} << 32U : 0);
}

}  // namespace

SequenceNumber SequenceNumberAt(WallTime time) {
  return static_cast<SequenceNumber>(std::max(Duration(0), time.time_since_epoch()).count());
}

const Shard* Stream::FindShard(std::string_view shard_id) const {
  const auto found = std::find_if(shards.begin(), shards.end(),
                                  [shard_id](const Shard& shard) { return shard.id == shard_id; });
  return found == shards.end() ? nullptr : &*found;
}

StreamList::const_iterator LowerBound(const StreamList& streams, const StreamName& name) {
  return std::partition_point(streams.begin(), streams.end(),
                              [&name](const auto& stream) { return stream->name < name; });
}

const Stream* FindStream(const StreamList& streams, const StreamName& name) {
  const auto found = LowerBound(streams, name);
  return found != streams.end() && (*found)->name == name ? found->get() : nullptr;
}

std::string EncodeStream(const Stream& stream) {
  HF_CHECK(HasValidShards(stream), "the open shards of a stream divide the hashes among them");
  ByteWriter out;
  ArchiveWriter archive(out);
  archive(stream);
  return out.Take();
}

Result<Stream> DecodeStream(std::string_view bytes) {
  Stream stream;
  ByteReader in(bytes);
  ArchiveReader archive(in);
  archive(stream);
  if (!in.ok() || !in.AtEnd() || !HasValidShards(stream)) {
    return CorruptError("the description of a stream is damaged");
  }
  return stream;
}

}  // namespace holdfast::items
