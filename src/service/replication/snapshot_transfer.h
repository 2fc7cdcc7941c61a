// A snapshot on its way from one node to another: in chunks that are checked one by one. A transfer
// that broke off goes on where it was, also from another node, since snapshots of one index are
// equal everywhere. Both ends without I/O of the network: server/peer_link and server/peer_service
// carry the chunks, the simulator its own way. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "holdfast/result.h"
#include "service/journal/snapshot_store.h"

namespace holdfast::engine {

struct SnapshotRequest {
  std::uint64_t index_min = 0;  // older ones are of no use: the log begins after it
  std::uint64_t index = 0;      // of the snapshot that has come in part; 0: none has
  std::uint64_t offset = 0;     // how much of it has come
};

struct SnapshotChunk {
  journal::SnapshotHeader header;  // payload_bytes: of the whole snapshot
  std::uint64_t offset = 0;
  std::string data;
  std::uint32_t crc32c = 0;  // of `data`
};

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
