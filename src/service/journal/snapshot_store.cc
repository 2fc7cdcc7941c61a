#include "service/journal/snapshot_store.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <fmt/core.h>

#include "common/base/archive.h"
#include "common/base/log.h"
#include "common/base/planted.h"
#include "common/base/status_macros.h"
#include "common/compression/compression.h"
#include "service/journal/chunk_file.h"
#include "service/journal/layout.h"
#include "service/journal/little_endian.h"

namespace holdfast::journal {
namespace {

constexpr const char* kMisplacedHeader = "the header is missing or misplaced";

}  // namespace

SnapshotReader::SnapshotReader(storage::FileSystem& files, const std::string& directory,
                               std::unique_ptr<storage::File> file, std::string path)
    : files_(files),
      extents_(files, directory),
      file_(std::move(file)),
      path_(std::move(path)),
      chunks_(*file_, path_, kSnapshotMagic) {}

Result<SnapshotReader> SnapshotReader::Open(storage::FileSystem& files,
                                            const std::string& directory, std::uint64_t index) {
  std::string path = PathIn(directory, SnapshotName(index));
  auto file = files.Open(path, true);
  if (!file.ok()) {
    return file.error();
  }
  SnapshotReader reader(files, directory, std::move(*file), std::move(path));
  const Result<Chunk> chunk = reader.chunks_.Next();
  if (!chunk.ok()) {
    return chunk.error();
  }
  if (chunk->kind != ChunkKind::kHeader) {
    return reader.Corrupt(*chunk, kMisplacedHeader);
  }
  ByteReader bytes(chunk->bytes);
  ArchiveReader archive(bytes);
  archive(reader.header_);
  if (!bytes.ok() || !bytes.AtEnd() || reader.header_.index != index) {
    return reader.Corrupt(*chunk, "the header cannot be decoded");
  }
  return reader;
}

Result<std::string_view> SnapshotReader::Next() {
  while (true) {
    const Result<Chunk> chunk = chunks_.Next();
    if (!chunk.ok()) {
      return chunk.error();
    }
    if (chunk->kind == ChunkKind::kFooter) {
      return std::string_view();
    }
    Result<std::string_view> piece = PieceOf(*chunk);
    if (!piece.ok()) {
      return piece;
    }
    header_.payload_bytes += piece->size();
    if (!piece->empty()) {
      return piece;
    }
  }
}

Result<std::string> SnapshotReader::TakeNext() {
  const Result<std::string_view> piece = Next();
  if (!piece.ok()) {
    return piece.error();
  }
  return piece->data() == piece_.data() ? std::exchange(piece_, {}) : std::string(*piece);
}

Result<SnapshotReader::Part> SnapshotReader::NextPart() {
  Part part;
  while (part.IsEnd()) {
    HF_ASSIGN_OR_RETURN(const Chunk chunk, chunks_.Next());
    if (chunk.kind == ChunkKind::kFooter) {
      break;
    }
    if (chunk.kind == ChunkKind::kExtent) {
      HF_ASSIGN_OR_RETURN(part.extent, ExtentNameOf(chunk));
    } else {
      HF_ASSIGN_OR_RETURN(part.bytes, PieceOf(chunk));
    }
  }
  return part;
}

Result<std::string_view> SnapshotReader::PieceOf(const Chunk& chunk) {
  if (chunk.kind == ChunkKind::kPayload) {
    return chunk.bytes;
  }
  if (chunk.kind == ChunkKind::kCompressed) {
    std::optional<std::string> bytes = Decompress(chunk.bytes, kChunkBytesMax);
    if (!bytes.has_value()) {
      return Corrupt(chunk, "a chunk cannot be decompressed");
    }
    piece_ = std::move(*bytes);
    return std::string_view(piece_);
  }
  if (chunk.kind != ChunkKind::kExtent) {
    return Corrupt(chunk, chunk.kind == ChunkKind::kHeader
                              ? kMisplacedHeader
                              : "a snapshot must not contain log entries");
  }
  const Result<Id128> name = ExtentNameOf(chunk);
  Result<std::string> bytes = name.ok() ? extents_.Read(*name) : name.error();
  if (!bytes.ok()) {
    // A running server removes a snapshot before its extents, and then nothing is damaged.
    return bytes.error().code == ErrorCode::kNotFound && files_.Exists(path_)
               ? Corrupt(chunk, (ExtentStore::FileName(*name, 1) + " is missing").c_str())
               : bytes.error();
  }
  piece_ = std::move(*bytes);
  header_.extent_bytes += piece_.size();
  return std::string_view(piece_);
}

Result<Id128> SnapshotReader::ExtentNameOf(const Chunk& chunk) const {
  if (chunk.bytes.size() != sizeof(Id128)) {
    return Corrupt(chunk, "the name of an extent has the wrong length");
  }
  return FixedReader(chunk.bytes.data()).Id();
}

Status SnapshotReader::ReadExtentNames(std::set<Id128>& names) {
  // A file of version 1 has no extents, and may be large.
  while (chunks_.version() >= kIncrementalSnapshotVersion) {
    const Result<Chunk> chunk = chunks_.Next();
    if (!chunk.ok() || chunk->kind == ChunkKind::kFooter) {
      return chunk.ok() ? Status() : chunk.error();
    }
    if (chunk->kind == ChunkKind::kExtent) {
      const Result<Id128> name = ExtentNameOf(*chunk);
      if (!name.ok()) {
        return name.error();
      }
      names.insert(*name);
    }
  }
  return {};
}

Error SnapshotReader::Corrupt(const Chunk& chunk, const char* reason) const {
  return Error{
      ErrorCode::kCorrupt, fmt::format("{} at offset {}: {}", path_, chunk.offset, reason), {}, {}};
}

SnapshotStore::SnapshotStore(storage::FileSystem& files, std::string directory)
    : files_(files), directory_(std::move(directory)), extents_(files, directory_) {}

Result<std::vector<std::uint64_t>> SnapshotStore::List() {
  auto content = ReadDirectory(files_, directory_);
  if (!content.ok()) {
    if (content.error().code == ErrorCode::kNotFound) {
      return std::vector<std::uint64_t>();
    }
    return content.error();
  }
  return std::move(content->snapshots);
}

Result<SnapshotReader> SnapshotStore::Open(std::uint64_t index) {
  return SnapshotReader::Open(files_, directory_, index);
}

Result<Snapshot> SnapshotStore::Load(std::uint64_t index) {
  Result<SnapshotReader> reader = Open(index);
  if (!reader.ok()) {
    return reader.error();
  }
  std::string payload;
  while (true) {
    const Result<std::string_view> piece = reader->Next();
    if (!piece.ok()) {
      return piece.error();
    }
    if (piece->empty()) {
      return Snapshot{reader->header(), std::move(payload)};
    }
    payload += *piece;
  }
}

Result<Snapshot> SnapshotStore::LoadNewest() {
  const auto indexes = List();
  if (!indexes.ok()) {
    return indexes.error();
  }
  for (auto index = indexes->rbegin(); index != indexes->rend(); ++index) {
    auto snapshot = Load(*index);
    // Another process may have removed it since; damage is for the log to make good.
    if (snapshot.ok() || (snapshot.error().code != ErrorCode::kCorrupt &&
                          snapshot.error().code != ErrorCode::kNotFound)) {
      return snapshot;
    }
    log::Warning("a snapshot cannot be loaded error=\"{}\"", snapshot.error().message);
  }
  return Snapshot{};
}

Status SnapshotStore::Retain(std::size_t keep) {
  const auto indexes = List();
  if (!indexes.ok()) {
    return indexes.error();
  }
  for (std::size_t i = 0; i + keep < indexes->size(); ++i) {
    if (Status removed = files_.Remove(PathIn(directory_, SnapshotName((*indexes)[i])));
        !removed.ok()) {
      return removed;
    }
  }
  return RemoveUnusedExtents();
}

Status SnapshotStore::CheckExtentCopies(std::uint64_t index) {
  std::set<Id128> names;
  Result<SnapshotReader> reader = Open(index);
  Status done = reader.ok() ? reader->ReadExtentNames(names) : reader.error();
  for (auto name = names.begin(); done.ok() && name != names.end(); ++name) {
    const Result<std::uint64_t> checked = extents_.CheckCopies(*name);
    done = checked.ok() ? Status() : checked.error();
  }
  // A running server may have removed the snapshot and its extents meanwhile.
  return done.ok() || !files_.Exists(PathIn(directory_, SnapshotName(index)))
             ? Status()
             : Error{ErrorCode::kCorrupt, done.error().message, {}, {}};
}

Status SnapshotStore::RemoveUnusedExtents() {
  if (files_.Exists(PathIn(directory_, kPendingBackupName))) {
    return {};
  }
  const auto indexes = List();
  if (!indexes.ok()) {
    return indexes.error();
  }
  const std::size_t first =
      Planted(Bug::kExtentRemovedInUse) && !indexes->empty() ? indexes->size() - 1 : 0;
  std::set<Id128> in_use;
  for (std::size_t i = first; i < indexes->size(); ++i) {
    Result<SnapshotReader> reader = Open((*indexes)[i]);
    Status read = reader.ok() ? reader->ReadExtentNames(in_use) : reader.error();
    // A damaged snapshot needs no extents, because it will never load.
    if (!read.ok() && read.error().code != ErrorCode::kCorrupt) {
      return read;
    }
  }
  return extents_.RemoveAllExcept(in_use);
}

}  // namespace holdfast::journal
