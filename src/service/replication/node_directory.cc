#include "service/replication/node_directory.h"

#include <algorithm>
#include <utility>

#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "service/journal/layout.h"

namespace holdfast::engine {
namespace {

constexpr std::size_t kSnapshotsKept = 2;

}  // namespace

NodeDirectory::NodeDirectory(storage::FileSystem& files, std::string directory)
    : files_(files), directory_(std::move(directory)) {}

Result<std::unique_ptr<NodeDirectory>> NodeDirectory::Open(storage::FileSystem& files,
                                                           const std::string& directory) {
  std::unique_ptr<NodeDirectory> opened(new NodeDirectory(files, directory));
  if (Status created = files.CreateDirectory(directory); !created.ok()) {
    return created.error();
  }
  Result<std::unique_ptr<storage::DirectoryLock>> lock = files.LockDirectory(directory);
  if (!lock.ok()) {
    return lock.error();
  }
  opened->lock_ = std::move(*lock);
  const Result<journal::DirectoryContent> content = journal::ReadDirectory(files, directory);
  if (!content.ok()) {
    return content.error();
  }
  if (content->identity || !content->segments.empty()) {
    return InvalidArgument("data_dir", "a separate directory for a cluster node",
                           directory + " contains the journal of a single server");
  }
  for (const std::string& name : content->temporary) {
    if (Status removed = files.Remove(journal::PathIn(directory, name)); !removed.ok()) {
      return removed.error();
    }
  }
  // The last process may have died before it synced the name of a snapshot that this one announces.
  HF_RETURN_IF_ERROR(files.SyncDirectory(directory));
  const std::string path = journal::PathIn(directory, journal::kLogIdName);
  if (files.Exists(path)) {
    const Result<std::unique_ptr<storage::File>> file = files.Open(path, true);
    if (!file.ok()) {
      return file.error();
    }
    const Result<std::string> text = (*file)->ReadAt(0, 64);
    const std::optional<Id128> id = text.ok() ? ParseId(*text) : std::nullopt;
    if (!id.has_value()) {
      return Error{ErrorCode::kCorrupt, path + " does not contain a valid log id", {}, {}};
    }
    opened->log_id_ = *id;
  }
  return opened;
}

Status NodeDirectory::SetLogId(const Id128& log_id) {
  const std::string path = journal::PathIn(directory_, journal::kLogIdName);
  const std::string temporary = path + std::string(journal::kTemporarySuffix);
  if (files_.Exists(temporary)) {
    if (Status removed = files_.Remove(temporary); !removed.ok()) {
      return removed;
    }
  }
  Result<std::unique_ptr<storage::File>> file = files_.Create(temporary);
  if (!file.ok()) {
    return file.error();
  }
  if (Status written = (*file)->WriteAt(0, ToHex(log_id)); !written.ok()) {
    return written;
  }
  if (Status synced = (*file)->Sync(); !synced.ok()) {
    return synced;
  }
  if (Status renamed = files_.Rename(temporary, path); !renamed.ok()) {
    return renamed;
  }
  log_id_ = log_id;
  return files_.SyncDirectory(directory_);
}

Result<NodeDirectory::State> NodeDirectory::Load() {
  const Result<std::vector<std::uint64_t>> indexes = store_.List();
  if (!indexes.ok()) {
    return indexes.error();
  }
  for (auto index = indexes->rbegin(); index != indexes->rend(); ++index) {
    Result<State> state = LoadState(store_, *index);
    // The log makes up for a file that is damaged or gone. An intact file that cannot be decoded
    // means a bug, which an older state would only hide.
    if (state.ok() || (state.error().code != ErrorCode::kNotFound &&
                       (state.error().code != ErrorCode::kCorrupt || store_.Load(*index).ok()))) {
      newest_ = *index;
      return state;
    }
    NoteDamage(*index);
    log::Warning("a snapshot cannot be loaded error=\"{}\"", state.error().message);
  }
  return LoadState(store_, 0);
}

Result<journal::SnapshotHeader> NodeDirectory::Save(const journal::SnapshotHeader& header,
                                                    const core::StateImage& state,
                                                    const SnapshotOptions& options) {
  HF_ASSIGN_OR_RETURN(const journal::SnapshotHeader written,
                      WriteSnapshot(store_, header, state, options));
  return Adopt(written);
}

// An interrupted copy keeps its extents, so that the next one has less to fetch.
Result<journal::SnapshotHeader> NodeDirectory::Copy(const SnapshotSource& source,
                                                    const SnapshotCall& call,
                                                    const std::function<void()>& pace) {
  HF_ASSIGN_OR_RETURN(std::set<Id128> known,
                      trusts_extents_ ? store_.extents().List() : std::set<Id128>());
  Result<journal::SnapshotHeader> copied =
      CopySnapshot(store_, source, std::move(known), call, pace);
  if (copied.ok()) {
    return Adopt(*copied);
  }
  if (copied.error().code == ErrorCode::kCorrupt) {
    NoteDamage(newest_ != 0 ? newest_ : source.index);
  } else if (copied.error().code == ErrorCode::kDiskFull) {
    HF_RETURN_IF_ERROR(store_.RemoveUnusedExtents());
  }
  return copied;
}

// A peer's snapshot can be older than damaged ones here, which must not displace it.
Result<journal::SnapshotHeader> NodeDirectory::Adopt(const journal::SnapshotHeader& written) {
  HF_ASSIGN_OR_RETURN(const std::vector<std::uint64_t> indexes, store_.List());
  const auto not_older = indexes.end() - std::ranges::lower_bound(indexes, written.index);
  HF_RETURN_IF_ERROR(store_.Retain(std::max(kSnapshotsKept, static_cast<std::size_t>(not_older))));
  newest_ = written.index;
  trusts_extents_ = true;
  return written;
}

std::optional<std::uint64_t> NodeDirectory::Scrub(BootTime now) {
  if (const Status read = scrubber_.Step(newest_, now); !read.ok()) {
    log::Error("a snapshot is damaged and will be replaced; check the disk error=\"{}\"",
               read.error().message);
    NoteDamage(newest_);
  }
  return std::exchange(unreported_damage_, std::nullopt);
}

void NodeDirectory::NoteDamage(std::uint64_t index) {
  store_.ForgetChecks();
  trusts_extents_ = false;
  unreported_damage_ =
      index == newest_ ? std::exchange(newest_, 0) : unreported_damage_.value_or(index);
}

}  // namespace holdfast::engine
