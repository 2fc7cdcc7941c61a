// Both ends of a snapshot's way from one node to another, in chunks that are checked one by one.
// service/replication/peers and the simulator carry the chunks. Nothing here is thread-safe.
//
// A node that is behind the log fetches the whole payload, to load it. An interrupted fetch resumes
// even from another node, because all snapshots of one index are equal. A leader only copies a
// snapshot from disk to disk, without the extents that it has.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>

#include "holdfast/result.h"
#include "service/journal/snapshot_store.h"

namespace holdfast::engine {

struct SnapshotRequest {
  std::uint64_t index_min = 0;  // older ones are of no use: the log begins after it
  std::uint64_t index = 0;      // of the snapshot that has come in part; 0: none has
  std::uint64_t offset = 0;     // how much of it has come
  // Asks for a copy of the snapshot `index`.
  bool is_copy = false;
  std::set<Id128> known_extents = {};
};

struct SnapshotChunk {
  journal::SnapshotHeader header;  // payload_bytes: of the whole snapshot
  std::uint64_t offset = 0;
  std::string data;
  std::uint32_t crc32c = 0;  // of `data`
  // In a copy, the chunk is this extent. It has no data if the request has named it as known.
  std::optional<Id128> extent;
};

using ChunkSink = std::function<Status(const SnapshotChunk&)>;
// Sends the request to a peer. It succeeds only if the sink has taken all chunks of the response.
using SnapshotCall = std::function<Status(const SnapshotRequest&, const ChunkSink&)>;

// A snapshot that a peer has announced in its record.
struct SnapshotSource {
  std::string address;
  std::uint64_t index = 0;
  Id128 hash{};
  bool incremental = false;  // Whether the feature level allows that format.
};

// Responds to either kind of request. Everything that it sends has passed its checksum on the disk.
Status SendSnapshot(journal::SnapshotStore store, const SnapshotRequest& request,
                    const ChunkSink& sink);

// Stores the snapshot durably, and holds one chunk at a time in memory. Fails with kCorrupt if one
// of `known_extents` turns out to be damaged. `pace` is called after about every megabyte.
Result<journal::SnapshotHeader> CopySnapshot(journal::SnapshotStore& store,
                                             const SnapshotSource& source,
                                             std::set<Id128> known_extents,
                                             const SnapshotCall& call,
                                             const std::function<void()>& pace);

class SnapshotSender {
 public:
  static constexpr std::size_t kChunkBytes = std::size_t{256} << 10U;

  // The snapshot that the other node has a part of, if it is here too, else the newest. kNotFound
  // if there is none that is new enough.
  static Result<SnapshotSender> Open(journal::SnapshotStore store, const SnapshotRequest& request,
                                     std::size_t chunk_bytes = kChunkBytes);

  // Nothing after the last one.
  std::optional<SnapshotChunk> Next();

 private:
  SnapshotSender(journal::Snapshot&& snapshot, std::size_t offset, std::size_t chunk_bytes)
      : snapshot_(std::move(snapshot)), offset_(offset), chunk_bytes_(chunk_bytes) {}

  journal::Snapshot snapshot_;
  std::size_t offset_;
  std::size_t chunk_bytes_;
};

class SnapshotReceiver {
 public:
  // What to ask a node for.
  SnapshotRequest Wanted(std::uint64_t index_min) const;
  // kCorrupt if the chunk is damaged or does not follow the last one: the transfer begins anew.
  Status Take(const SnapshotChunk& chunk);
  // All of a snapshot of at least `index_min` is here.
  bool Complete(std::uint64_t index_min) const;
  journal::Snapshot Finish();

 private:
  journal::Snapshot partial_;  // header.payload_bytes: what it will have
};

}  // namespace holdfast::engine
