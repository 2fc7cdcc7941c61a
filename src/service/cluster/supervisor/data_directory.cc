#include "service/cluster/supervisor/data_directory.h"

#include <algorithm>
#include <array>
#include <system_error>
#include <vector>

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/file.h>

#include "common/base/errors.h"
#include "common/storage/posix_file_system.h"
#include "service/cluster/supervisor/messages.h"
#include "service/journal/layout.h"
#include "service/replication/log_memory.h"

namespace holdfast::cluster {
namespace {

constexpr std::array kLockNames = {"supervisor.lock", "pause.lock", "data.lock"};
constexpr const char* kMembershipName = "cluster.json";
constexpr const char* kRecoveredName = "recovered";
constexpr const char* kAsidePrefix = "before-recovery-";
// A recovery that went wrong is usually followed by a few more attempts.
constexpr std::size_t kAsideFoldersKept = 3;

// Only a folder that does not exist is empty. Any other error must not pass for a loss of data.
Result<std::vector<std::string>> NamesIn(const Path& folder) {
  const Result<bool> exists = IsPresent(folder);
  if (!exists.ok()) {
    return exists.error();
  }
  return *exists ? storage::PosixFileSystem().List(folder) : std::vector<std::string>();
}

// The directory may also hold files of the operator, such as the audit log.
bool IsNodeFile(const std::string& name) {
  return name == journal::kLogIdName || name == engine::kLogMemoryName ||
         name.starts_with("snapshot-") || name.starts_with("extent-");
}

Status MoveData(const Path& from, const Path& to) {
  const Result<std::vector<std::string>> names = NamesIn(from);
  if (!names.ok()) {
    return names.error();
  }
  for (const std::string& name : *names) {
    if (!IsNodeFile(name) && name != "etcd") {
      continue;
    }
    Status moved = RemoveAll(to / name);
    moved = moved.ok() ? Move(from / name, to / name) : moved;
    if (!moved.ok()) {
      return moved;
    }
  }
  return {};
}

}  // namespace

Result<FileDescriptor> DataDirectory::TryLock(Lock lock) const {
  if (const Status created = storage::PosixFileSystem().CreateDirectory(path_); !created.ok()) {
    return created.error();
  }
  const Path path = path_ / kLockNames.at(static_cast<std::size_t>(lock));
  FileDescriptor file(open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  if (file.ok() && flock(file.get(), LOCK_EX | LOCK_NB) == 0) {
    return file;
  }
  return file.ok() && errno == EWOULDBLOCK
             ? BusyError(path_.string() + " is in use by another process")
             : ErrnoError("lock " + path.string());
}

bool DataDirectory::WasUsedBySupervisor() const {
  return Exists(path_ / kLockNames[0]);
}

Result<std::optional<Membership>> DataDirectory::ReadMembership() const {
  const Path path = path_ / kMembershipName;
  if (const Result<bool> exists = IsPresent(path); exists.ok() && !*exists) {
    return std::optional<Membership>();
  }
  const Result<std::string> text = ReadSmallFile(path);
  if (!text.ok()) {
    return text.error();
  }
  const Result<Membership> membership = MembershipFromJson(*text);
  if (!membership.ok()) {
    return membership.error().WithContext("cannot use " + path.string());
  }
  return std::optional(*membership);
}

Status DataDirectory::WriteMembership(const Membership& membership) const {
  return WritePrivateFile(path_ / kMembershipName, MembershipToJson(membership));
}

Result<DataDirectory::Contents> DataDirectory::ReadContents() const {
  const Result<std::vector<std::string>> logs = NamesIn(member_path() / "member/wal");
  const Result<bool> has_log_id = IsPresent(path_ / journal::kLogIdName);
  if (!logs.ok() || !has_log_id.ok()) {
    return logs.ok() ? has_log_id.error() : logs.error();
  }
  return Contents{std::any_of(logs->begin(), logs->end(),
                              [](const std::string& name) { return name.ends_with(".wal"); }),
                  *has_log_id};
}

std::uint64_t DataDirectory::ReadLastToken() const {
  if (!Exists(path_ / engine::kLogMemoryName)) {
    return 0;
  }
  storage::PosixFileSystem files;
  const auto memory = engine::LogMemoryFile::Open(files, path_);
  return memory.ok() ? (*memory)->loaded().token : 0;
}

Status DataDirectory::CopyNodeData(const Path& target) const {
  storage::PosixFileSystem files;
  const Result<std::vector<std::string>> names = NamesIn(path_);
  if (Status ready = names.ok() ? files.CreateDirectory(target) : names.error(); !ready.ok()) {
    return ready;
  }
  for (const std::string& name : *names) {
    if (!IsNodeFile(name)) {
      continue;
    }
    std::error_code error;
    std::filesystem::copy_file(path_ / name, target / name, error);
    if (error) {
      return IoError(fmt::format("cannot copy {}: {}", (path_ / name).string(), error.message()));
    }
    // A new snapshot may refer to the copy of an extent.
    const auto copy = files.Open(target / name, false);
    if (Status synced = copy.ok() ? (*copy)->Sync() : copy.error(); !synced.ok()) {
      return synced;
    }
  }
  return {};
}

Status DataDirectory::SetAside(std::uint64_t generation) const {
  const Status moved = MoveData(path_, path_ / fmt::format("{}{:016}", kAsidePrefix, generation));
  Result<std::vector<std::string>> names = moved.ok() ? NamesIn(path_) : moved.error();
  if (!names.ok()) {
    return names.error();
  }
  std::erase_if(*names, [](const std::string& name) { return !name.starts_with(kAsidePrefix); });
  Status done;
  for (std::size_t i = 0; done.ok() && i + kAsideFoldersKept < names->size(); ++i) {
    done = RemoveAll(path_ / (*names)[i]);
  }
  return done;
}

Status DataDirectory::CommitRecovery(const DataDirectory& prepared) const {
  const Status committed = Move(prepared.path(), path_ / kRecoveredName);
  return committed.ok() ? FinishRecovery() : committed;
}

Status DataDirectory::FinishRecovery() const {
  const DataDirectory recovered(path_ / kRecoveredName);
  const Result<std::optional<Membership>> membership = recovered.ReadMembership();
  if (!membership.ok()) {
    return membership.error();
  }
  Status done;
  // The new membership is moved in only when all old data is out of the way.
  if (const std::optional<Membership>& record = *membership; record.has_value()) {
    done = SetAside(record->cluster.generation);
    done = done.ok() ? Move(recovered.path() / kMembershipName, path_ / kMembershipName) : done;
  }
  done = done.ok() ? MoveData(recovered.path(), path_) : done;
  done = done.ok() ? RemoveAll(recovered.path()) : done;
  return done.ok() ? RemoveAll(staging_path()) : done;
}

}  // namespace holdfast::cluster
