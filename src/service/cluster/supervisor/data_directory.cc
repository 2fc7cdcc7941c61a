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

constexpr const char* kMembershipName = "cluster.json";
constexpr const char* kRecoveredName = "recovered";
constexpr const char* kAsidePrefix = "before-recovery-";

std::vector<std::string> NamesIn(const Path& folder) {
  const Result<std::vector<std::string>> names = storage::PosixFileSystem().List(folder);
  return names.ok() ? *names : std::vector<std::string>();
}

// The directory may also hold files of the operator, such as the audit log.
bool IsNodeFile(const std::string& name) {
  return name == journal::kLogIdName || name == engine::kLogMemoryName ||
         name.starts_with("snapshot-") || name.starts_with("extent-");
}

Status MoveData(const Path& from, const Path& to) {
  for (const std::string& name : NamesIn(from)) {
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
  constexpr std::array kNames = {"supervisor.lock", "pause.lock", "data.lock"};
  const Path path = path_ / kNames.at(static_cast<std::size_t>(lock));
  FileDescriptor file(open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  if (file.ok() && flock(file.get(), LOCK_EX | LOCK_NB) == 0) {
    return file;
  }
  return file.ok() && errno == EWOULDBLOCK
             ? BusyError(path_.string() + " is in use by another process")
             : ErrnoError("lock " + path.string());
}

Result<std::optional<Membership>> DataDirectory::ReadMembership() const {
  const Path path = path_ / kMembershipName;
  // A directory that cannot be read must not pass for an empty one.
  if (access(path.c_str(), F_OK) != 0 && errno == ENOENT) {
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

bool DataDirectory::HasMemberData() const {
  const std::vector<std::string> names = NamesIn(member_path() / "member/wal");
  return std::any_of(names.begin(), names.end(),
                     [](const std::string& name) { return name.ends_with(".wal"); });
}

bool DataDirectory::HasNodeData() const {
  return Exists(path_ / journal::kLogIdName);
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
  if (Status created = files.CreateDirectory(target); !created.ok()) {
    return created;
  }
  for (const std::string& name : NamesIn(path_)) {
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
  const std::string aside = fmt::format("{}{}", kAsidePrefix, generation);
  for (const std::string& name : NamesIn(path_)) {
    if (name.starts_with(kAsidePrefix) && name != aside) {
      if (Status removed = RemoveAll(path_ / name); !removed.ok()) {
        return removed;
      }
    }
  }
  return MoveData(path_, path_ / aside);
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
