#include "service/replication/node_directory.h"

#include <utility>

#include "common/base/log.h"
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
      return state;
    }
    store_.ForgetChecks();
    log::Warning("a snapshot cannot be loaded error=\"{}\"", state.error().message);
  }
  return LoadState(store_, 0);
}

Result<journal::SnapshotHeader> NodeDirectory::Save(const journal::SnapshotHeader& header,
                                                    const core::StateImage& state,
                                                    const SnapshotOptions& options) {
  Result<journal::SnapshotHeader> written = WriteSnapshot(store_, header, state, options);
  const Status retained = written.ok() ? store_.Retain(kSnapshotsKept) : Status();
  return retained.ok() ? written : retained.error();
}

}  // namespace holdfast::engine
