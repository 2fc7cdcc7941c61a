#include "service/journal/backup.h"

#include <functional>
#include <memory>
#include <utility>

#include <fmt/core.h>

#include "common/base/archive.h"
#include "common/base/errors.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "service/journal/chain.h"
#include "service/journal/chunk_file.h"
#include "service/journal/identity.h"
#include "service/journal/layout.h"
#include "service/journal/log_walk.h"
#include "service/journal/segment_builder.h"

namespace holdfast::journal {

template <typename A>
void Archive(A& archive, Entry& entry) {
  archive(entry.index, entry.epoch, entry.time, entry.previous_hash, entry.fragment,
          entry.fragments, entry.payload);
}

namespace {

constexpr std::size_t kPieceBytes = std::size_t{256} << 10U;

struct BackupHeader {
  Id128 log_id{};
  std::uint64_t token_floor = 0;
  WallTime created{};
  SnapshotHeader snapshot;
};

template <typename A>
void ArchiveHeader(A& archive, BackupHeader& header) {
  archive(header.log_id, header.token_floor, header.created, header.snapshot,
          header.snapshot.payload_bytes);
}

std::optional<BackupHeader> DecodeHeader(std::string_view chunk) {
  ByteReader bytes(chunk);
  ArchiveReader archive(bytes);
  BackupHeader header;
  ArchiveHeader(archive, header);
  const bool has_payload = header.snapshot.payload_bytes > 0;
  return bytes.ok() && bytes.AtEnd() && (!has_payload || header.snapshot.index > 0)
             ? std::optional(header)
             : std::nullopt;
}

std::string DirectoryOf(const std::string& path) {
  const std::size_t slash = path.find_last_of('/');
  if (slash == std::string::npos) {
    return ".";
  }
  return slash == 0 ? "/" : path.substr(0, slash);
}

Status ReadPayload(SnapshotReader& reader, const std::function<Status(std::string_view)>& take) {
  while (true) {
    HF_ASSIGN_OR_RETURN(const std::string_view piece, reader.Next());
    if (piece.empty()) {
      return {};
    }
    for (std::size_t at = 0; at < piece.size(); at += kPieceBytes) {
      HF_RETURN_IF_ERROR(take(piece.substr(at, kPieceBytes)));
    }
  }
}

struct CheckedSnapshot {
  SnapshotHeader header;
  std::optional<SnapshotReader> reader;  // It is at the start of the payload, if there is one.
};

// A backup begins with the size of the payload. Reading the snapshot twice finds that size without
// keeping a second copy of the state in a server's memory.
Result<CheckedSnapshot> CheckSnapshot(SnapshotStore& store, std::uint64_t index,
                                      const BackupPacer& pace) {
  HF_ASSIGN_OR_RETURN(SnapshotReader first, store.Open(index));
  HF_ASSIGN_OR_RETURN(SnapshotReader second, store.Open(index));
  HF_RETURN_IF_ERROR(ReadPayload(first, [&](std::string_view) { return pace(); }));
  return CheckedSnapshot{first.header(), std::move(second)};
}

Result<CheckedSnapshot> FindIntactSnapshot(SnapshotStore& store, const BackupPacer& pace) {
  HF_ASSIGN_OR_RETURN(const std::vector<std::uint64_t> indexes, store.List());
  for (auto index = indexes.rbegin(); index != indexes.rend(); ++index) {
    Result<CheckedSnapshot> snapshot = CheckSnapshot(store, *index, pace);
    if (snapshot.ok() || snapshot.error().code != ErrorCode::kCorrupt) {
      return snapshot;
    }
    log::Warning("a snapshot cannot be loaded error=\"{}\"", snapshot.error().message);
  }
  return CheckedSnapshot{};
}

Result<BackupSummary> WriteParts(SnapshotStore& store, BackupHeader header,
                                 const EntryWalker& entries, storage::File& file,
                                 const BackupPacer& pace) {
  HF_ASSIGN_OR_RETURN(CheckedSnapshot snapshot, FindIntactSnapshot(store, pace));
  header.snapshot = snapshot.header;
  ChunkWriter chunks(file, kBackupMagic);
  const auto put = [&](ChunkKind kind, std::string_view chunk) -> Status {
    HF_RETURN_IF_ERROR(pace());
    return chunks.Put(kind, chunk);
  };
  ByteWriter bytes;
  ArchiveWriter archive(bytes);
  ArchiveHeader(archive, header);
  HF_RETURN_IF_ERROR(put(ChunkKind::kHeader, bytes.bytes()));
  if (snapshot.reader.has_value()) {
    HF_RETURN_IF_ERROR(ReadPayload(*snapshot.reader, std::bind_front(put, ChunkKind::kPayload)));
  }
  BackupSummary summary{header.log_id, header.snapshot, 0, header.snapshot.index,
                        header.token_floor};
  HF_RETURN_IF_ERROR(entries(header.snapshot, [&](const Entry& entry) {
    Entry copy = entry;
    bytes.Clear();
    archive(copy);
    ++summary.entries;
    summary.last_index = entry.index;
    return put(ChunkKind::kEntry, bytes.bytes());
  }));
  HF_RETURN_IF_ERROR(chunks.Finish());
  return summary;
}

// The file appears under its name when it is complete and synced.
Result<BackupSummary> WriteWhole(storage::FileSystem& files, const std::string& output,
                                 const BackupWriter& write) {
  if (files.Exists(output)) {
    return Error{ErrorCode::kAlreadyExists, output + " already exists", {}, {}};
  }
  const std::string temporary = output + std::string(kTemporarySuffix);
  auto file = files.Create(temporary);
  if (!file.ok()) {
    return file.error();
  }
  auto written = write(**file, [] { return Status(); });
  if (!written.ok()) {
    const Status removed = files.Remove(temporary);
    return removed.ok() ? written : removed.error();
  }
  Status done = files.Rename(temporary, output);
  if (done.ok()) {
    done = files.SyncDirectory(DirectoryOf(output));
  }
  return done.ok() ? written : done.error();
}

// What a reader of a backup does with its parts; each may fail.
struct BackupParts {
  std::function<Status(const BackupHeader&)> header;
  std::function<Status(std::string_view)> payload;
  std::function<Status(const Entry&)> entry;
};

// One pass over a backup, which checks everything that can be checked.
class BackupReader {
 public:
  BackupReader(const storage::File& file, std::string path, const BackupParts& parts)
      : path_(std::move(path)), chunks_(file, path_, kBackupMagic), parts_(parts) {}

  Result<BackupSummary> Read() {
    bool has_header = false;
    while (true) {
      const auto chunk = chunks_.Next();
      if (!chunk.ok()) {
        return chunk.error();
      }
      if (has_header != (chunk->kind != ChunkKind::kHeader)) {
        return Corrupt(chunk->offset, "the header is missing or misplaced");
      }
      has_header = true;
      Status done = Take(*chunk);
      if (!done.ok()) {
        return done.error();
      }
      if (chunk->kind == ChunkKind::kFooter) {
        summary_.last_index = end_.last.index;
        return summary_;
      }
    }
  }

 private:
  Error Corrupt(std::uint64_t offset, const std::string& reason) const {
    return Error{
        ErrorCode::kCorrupt, fmt::format("{} at offset {}: {}", path_, offset, reason), {}, {}};
  }

  Status Take(const Chunk& chunk) {
    switch (chunk.kind) {
      case ChunkKind::kHeader:
        return TakeHeader(chunk);
      case ChunkKind::kPayload:
        payload_bytes_ += chunk.bytes.size();
        return parts_.payload(chunk.bytes);
      case ChunkKind::kEntry:
        return TakeEntry(chunk);
      case ChunkKind::kFooter:
        return payload_bytes_ == summary_.snapshot.payload_bytes
                   ? Status()
                   : Corrupt(chunk.offset, "the snapshot in the backup is incomplete");
      case ChunkKind::kCompressed:
      case ChunkKind::kExtent:
        break;
    }
    return Corrupt(chunk.offset, "a chunk has an unknown type");
  }

  Status TakeHeader(const Chunk& chunk) {
    const std::optional<BackupHeader> decoded = DecodeHeader(chunk.bytes);
    if (!decoded.has_value()) {
      return Corrupt(chunk.offset, "the header cannot be decoded");
    }
    const BackupHeader& header = *decoded;
    summary_.log_id = header.log_id;
    summary_.token_floor = header.token_floor;
    summary_.snapshot = header.snapshot;
    end_ = ChainEndOf(header.snapshot);
    return parts_.header(header);
  }

  Status TakeEntry(const Chunk& chunk) {
    ByteReader bytes(chunk.bytes);
    ArchiveReader archive(bytes);
    Entry entry;
    archive(entry);
    if (!bytes.ok() || !bytes.AtEnd()) {
      return Corrupt(chunk.offset, "an entry cannot be decoded");
    }
    const std::string why = WhyNotNext(end_, entry);
    if (!why.empty()) {
      return Corrupt(chunk.offset, why);
    }
    Advance(end_, entry);
    ++summary_.entries;
    return parts_.entry(entry);
  }

  const std::string path_;
  ChunkReader chunks_;
  const BackupParts& parts_;
  BackupSummary summary_;
  ChainEnd end_;
  std::uint64_t payload_bytes_ = 0;
};

Result<BackupSummary> ReadBackup(storage::FileSystem& files, const std::string& backup,
                                 const BackupParts& parts) {
  const auto file = files.Open(backup, true);
  if (!file.ok()) {
    return file.error();
  }
  return BackupReader(**file, backup, parts).Read();
}

// The files of the log, into a directory whose identity says kRestoring.
Status WriteLog(storage::FileSystem& files, const std::string& backup, const std::string& directory,
                const BackupSummary& summary) {
  SnapshotStore store(files, directory);
  std::unique_ptr<SnapshotWriter> snapshot;
  if (summary.snapshot.index > 0) {
    auto begun = store.Begin(summary.snapshot);
    if (!begun.ok()) {
      return begun.error();
    }
    snapshot = std::move(*begun);
  }
  const SegmentHeader header = HeaderBehind(summary.snapshot, summary.log_id, summary.last_index);
  auto segment =
      SegmentBuilder::Create(files, PathIn(directory, SegmentName(header.first_index)), header);
  if (!segment.ok()) {
    return segment.error();
  }
  const auto read =
      ReadBackup(files, backup,
                 BackupParts{[](const BackupHeader&) { return Status(); },
                             [&](std::string_view piece) { return snapshot->Write(piece); },
                             [&](const Entry& entry) { return segment->Add(entry); }});
  if (!read.ok()) {
    return read.error();
  }
  if (snapshot != nullptr) {
    if (Status finished = snapshot->Finish(); !finished.ok()) {
      return finished;
    }
  }
  return segment->Finish();
}

}  // namespace

Result<BackupSummary> Backup(storage::FileSystem& files, const std::string& directory,
                             const std::string& output) {
  return CreateBackupFile(files, output, std::bind_front(WriteBackup, std::ref(files), directory));
}

bool ShouldRetryBackup(const Error& error, int attempts) {
  constexpr int kAttemptsMax = 5;
  return attempts < kAttemptsMax &&
         (error.code == ErrorCode::kCorrupt || error.code == ErrorCode::kNotFound);
}

Result<BackupSummary> CreateBackupFile(storage::FileSystem& files, const std::string& output,
                                       const BackupWriter& write) {
  for (int attempts = 1;; ++attempts) {
    auto written = WriteWhole(files, output, write);
    if (written.ok() || !ShouldRetryBackup(written.error(), attempts)) {
      return written;
    }
  }
}

Result<BackupSummary> WriteBackup(storage::FileSystem& files, const std::string& directory,
                                  storage::File& file, const BackupPacer& pace) {
  HF_ASSIGN_OR_RETURN(const DirectoryIdentity identity, LoadIdentity(files, directory));
  if (identity.state == DirectoryState::kRestoring) {
    return CheckUsable(files, directory, identity).error();
  }
  // The segments come first, because the server may trim them while the snapshot is copied.
  HF_ASSIGN_OR_RETURN(const std::vector<OpenSegment> segments, OpenSegments(files, directory));
  const auto entries = [&](const SnapshotHeader& snapshot, const EntrySink& sink) -> Status {
    Status done;
    SnapshotFit fit(snapshot);
    const auto log = WalkSegments(segments, identity.log_id, [&](const WalkedEntry& walked) {
      fit.Visit(walked.entry);
      if (done.ok()) {
        done = walked.entry.index > snapshot.index ? sink(walked.entry) : pace();
      }
    });
    HF_RETURN_IF_ERROR(log);
    if (!log->damage.empty()) {
      return DamageError(directory, log->damage.front());
    }
    // This also fails if the server has just finished a snapshot beyond the segments' end.
    HF_RETURN_IF_ERROR(fit.Check(directory, *log));
    return done;
  };
  SnapshotStore store(files, directory);
  return WriteParts(store, {identity.log_id, identity.token_floor, identity.created, {}}, entries,
                    file, pace);
}

Result<BackupSummary> WriteBackupOfLog(SnapshotStore store, const Id128& log_id,
                                       const EntryWalker& entries, storage::File& file,
                                       const BackupPacer& pace) {
  return WriteParts(store, {log_id, 0, WallTime{}, {}}, entries, file, pace);
}

Result<BackupSummary> VisitBackup(storage::FileSystem& files, const std::string& backup,
                                  const std::function<Status(std::string_view)>& payload,
                                  const EntrySink& entry) {
  return ReadBackup(files, backup,
                    BackupParts{[](const BackupHeader&) { return Status(); }, payload, entry});
}

Result<BackupOutline> ReadBackupOutline(storage::FileSystem& files, const std::string& backup) {
  HF_ASSIGN_OR_RETURN(const auto file, files.Open(backup, true));
  ChunkReader chunks(*file, backup, kBackupMagic);
  HF_ASSIGN_OR_RETURN(const Chunk first, chunks.Next());
  const std::optional<BackupHeader> header = DecodeHeader(first.bytes);
  if (first.kind != ChunkKind::kHeader || !header.has_value()) {
    return CorruptError(backup + ": the header cannot be decoded");
  }
  HF_ASSIGN_OR_RETURN(const std::uint64_t count, chunks.CountChunks());
  const std::uint64_t other_chunks_min =
      1 + (header->snapshot.payload_bytes + kChunkBytesMax - 1) / kChunkBytesMax;
  return BackupOutline{header->log_id, header->token_floor,
                       header->snapshot.index + count - std::min(count, other_chunks_min)};
}

Status CheckRestoreTarget(storage::FileSystem& files, const std::string& directory) {
  if (!files.Exists(directory)) {
    return {};
  }
  HF_ASSIGN_OR_RETURN(const DirectoryContent content, ReadDirectory(files, directory));
  return content.identity || !content.segments.empty() || !content.snapshots.empty()
             ? AlreadyExistsError(directory +
                                  " already contains a log: stop its server and move it aside, or "
                                  "restore into a new directory")
             : Status();
}

Result<BackupSummary> Restore(storage::FileSystem& files, const std::string& backup,
                              const std::string& directory, const RecoverOptions& options) {
  HF_RETURN_IF_ERROR(CheckBlock(options.block));
  HF_RETURN_IF_ERROR(CheckTokenFloor(options.token_floor));
  DirectoryIdentity identity;
  const auto verified = ReadBackup(files, backup,
                                   BackupParts{[&](const BackupHeader& header) {
                                                 identity.created = header.created;
                                                 return Status();
                                               },
                                               [](std::string_view) { return Status(); },
                                               [](const Entry&) { return Status(); }});
  if (!verified.ok()) {
    return verified.error();
  }
  if (Status created = files.CreateDirectory(directory); !created.ok()) {
    return created.error();
  }
  const auto lock = files.LockDirectory(directory);
  if (!lock.ok()) {
    return lock.error();
  }
  HF_RETURN_IF_ERROR(CheckRestoreTarget(files, directory));
  identity.state = DirectoryState::kRestoring;
  identity.log_id = verified->log_id;
  identity.token_floor = verified->token_floor;
  Status done = StoreIdentity(files, directory, identity);
  if (done.ok()) {
    done = WriteLog(files, backup, directory, *verified);
  }
  if (done.ok()) {
    done = files.SyncDirectory(directory);
  }
  if (done.ok()) {
    done = MarkRecovered(files, directory, identity, options);
  }
  return done.ok() ? verified : done.error();
}

}  // namespace holdfast::journal
