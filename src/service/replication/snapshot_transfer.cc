#include "service/replication/snapshot_transfer.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "common/base/crc32c.h"
#include "common/base/errors.h"
#include "common/base/status_macros.h"

namespace holdfast::engine {
namespace {

Status SendCopy(journal::SnapshotStore& store, const SnapshotRequest& request,
                const ChunkSink& sink) {
  HF_ASSIGN_OR_RETURN(journal::SnapshotReader reader, store.Open(request.index));
  while (true) {
    HF_ASSIGN_OR_RETURN(const journal::SnapshotReader::Part part, reader.NextPart());
    if (part.IsEnd()) {
      return {};
    }
    SnapshotChunk chunk{reader.header(), 0, std::string(part.bytes), 0, part.extent};
    if (part.extent.has_value() && !request.known_extents.contains(*part.extent)) {
      HF_ASSIGN_OR_RETURN(chunk.data, store.extents().Read(*part.extent));
    }
    chunk.crc32c = Crc32c(chunk.data);
    HF_RETURN_IF_ERROR(sink(chunk));
  }
}

Status CheckCopiedChunk(const SnapshotSource& source, const SnapshotChunk& chunk) {
  if (chunk.header.index != source.index || chunk.header.entry_hash != source.hash ||
      (chunk.extent.has_value() && !source.incremental)) {
    return NotFoundError(source.address + " has another snapshot than it has announced");
  }
  return Crc32c(chunk.data) == chunk.crc32c
             ? Status()
             : UnavailableError("a chunk of a snapshot was damaged on its way");
}

}  // namespace

Status SendSnapshot(journal::SnapshotStore store, const SnapshotRequest& request,
                    const ChunkSink& sink) {
  if (request.is_copy) {
    return SendCopy(store, request, sink);
  }
  HF_ASSIGN_OR_RETURN(SnapshotSender sender, SnapshotSender::Open(std::move(store), request));
  while (const std::optional<SnapshotChunk> chunk = sender.Next()) {
    HF_RETURN_IF_ERROR(sink(*chunk));
  }
  return {};
}

Result<journal::SnapshotHeader> CopySnapshot(journal::SnapshotStore& store,
                                             const SnapshotSource& source,
                                             std::set<Id128> known_extents,
                                             const SnapshotCall& call,
                                             const std::function<void()>& pace) {
  constexpr std::uint64_t kPaceBytes = std::uint64_t{1} << 20U;
  std::unique_ptr<journal::SnapshotWriter> writer;
  std::uint64_t paced_at = 0;
  const auto write = [&](const SnapshotChunk& chunk) -> Status {
    HF_RETURN_IF_ERROR(CheckCopiedChunk(source, chunk));
    if (writer == nullptr) {
      HF_ASSIGN_OR_RETURN(writer, store.Begin(chunk.header, {.incremental = source.incremental}));
    }
    if (writer->disk_bytes() - paced_at >= kPaceBytes) {
      paced_at = writer->disk_bytes();
      pace();
    }
    return chunk.extent.has_value() ? writer->WriteExtent(*chunk.extent, [&] { return chunk.data; })
                                    : writer->Write(chunk.data);
  };
  HF_RETURN_IF_ERROR(call({source.index, source.index, 0, true, std::move(known_extents)}, write));
  if (writer == nullptr) {
    return UnavailableError(source.address + " has sent an empty snapshot");
  }
  HF_RETURN_IF_ERROR(writer->Finish());
  return writer->header();
}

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
