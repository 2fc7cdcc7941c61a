#include "service/replication/snapshot_transfer.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "common/base/crc32c.h"

namespace holdfast::engine {

Result<SnapshotSender> SnapshotSender::Open(journal::SnapshotStore store,
                                            const SnapshotRequest& request,
                                            std::size_t chunk_bytes) {
  const Result<std::vector<std::uint64_t>> kept = store.List();
  if (!kept.ok()) {
    return kept.error();
  }
  if (request.index >= request.index_min && request.offset > 0 &&
      std::count(kept->begin(), kept->end(), request.index) > 0) {
    Result<journal::Snapshot> same = store.Load(request.index);
    if (same.ok() && request.offset <= same->payload.size()) {
      return SnapshotSender(std::move(*same), request.offset, chunk_bytes);
    }
  }
  Result<journal::Snapshot> newest = store.LoadNewest();
  if (!newest.ok()) {
    return newest.error();
  }
  if (newest->header.index == 0 || newest->header.index < request.index_min) {
    return Error{ErrorCode::kNotFound, "this node has no such snapshot", {}, {}};
  }
  return SnapshotSender(std::move(*newest), 0, chunk_bytes);
}

std::optional<SnapshotChunk> SnapshotSender::Next() {
  if (offset_ >= snapshot_.payload.size()) {
    return std::nullopt;
  }
  SnapshotChunk chunk;
  chunk.header = snapshot_.header;
  chunk.header.payload_bytes = snapshot_.payload.size();
  chunk.offset = offset_;
  chunk.data = snapshot_.payload.substr(offset_, chunk_bytes_);
  chunk.crc32c = Crc32c(chunk.data);
  offset_ += chunk.data.size();
  return chunk;
}

SnapshotRequest SnapshotReceiver::Wanted(std::uint64_t index_min) const {
  SnapshotRequest request;
  request.index_min = index_min;
  if (partial_.header.index >= index_min && !partial_.payload.empty()) {
    request.index = partial_.header.index;
    request.offset = partial_.payload.size();
  }
  return request;
}

Status SnapshotReceiver::Take(const SnapshotChunk& chunk) {
  if (chunk.header.index != partial_.header.index) {
    partial_ = {chunk.header, {}};  // the node has another one
  }
  if (chunk.offset != partial_.payload.size() || Crc32c(chunk.data) != chunk.crc32c) {
    partial_ = {};
    return Error{ErrorCode::kCorrupt, "a chunk of a snapshot is damaged", {}, {}};
  }
  partial_.payload += chunk.data;
  return {};
}

bool SnapshotReceiver::Complete(std::uint64_t index_min) const {
  return partial_.header.index != 0 && partial_.header.index >= index_min &&
         partial_.payload.size() == partial_.header.payload_bytes;
}

journal::Snapshot SnapshotReceiver::Finish() {
  return std::exchange(partial_, {});
}

}  // namespace holdfast::engine
