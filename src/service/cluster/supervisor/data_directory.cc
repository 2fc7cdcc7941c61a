#include "service/cluster/supervisor/data_directory.h"

#include <algorithm>
#include <array>
#include <system_error>
#include <vector>

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/file.h>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "common/base/id.h"
#include "common/base/status_macros.h"
#include "common/storage/posix_file_system.h"
#include "service/cluster/supervisor/messages.h"
#include "service/journal/layout.h"
#include "service/replication/log_memory.h"

namespace holdfast::cluster {
namespace {

constexpr std::array kLockNames = {"supervisor.lock", "pause.lock", "data.lock"};
constexpr const char* kMembershipName = "cluster.json";
constexpr const char* kOverlookedName = "overlooked-voter";
constexpr const char* kRecoveredName = "recovered";
constexpr const char* kAsidePrefix = "before-recovery-";
constexpr const char* kReplacedName = "before-replace";
// A recovery that went wrong is usually followed by a few more attempts.
constexpr std::size_t kAsideFoldersKept = 3;

// Only a folder that does not exist is empty. Any other error must not pass for a loss of data.
Result<std::vector<std::string>> NamesIn(const Path& folder) {
  HF_ASSIGN_OR_RETURN(const bool exists, IsPresent(folder));
  return exists ? storage::PosixFileSystem().List(folder) : std::vector<std::string>();
}

// The directory may also hold files of the operator, such as the audit log. The records of
// revoked tokens and renewed certificates must also outlast a repair or a recovery.
bool IsNodeFile(const std::string& name) {
  return name == journal::kLogIdName || name == engine::kLogMemoryName ||
         name.starts_with("snapshot-") || name.starts_with("extent-");
}

// Unlike ReadSmallFile, it leaves it to the caller to judge bytes that are not text.
Result<std::string> ReadRecordFile(const Path& path) {
  storage::PosixFileSystem files;
  HF_ASSIGN_OR_RETURN(const auto file, files.Open(path, true));
  return file->ReadAt(0, std::size_t{1} << 16U);
}

Status MoveData(const Path& from, const Path& to) {
  HF_ASSIGN_OR_RETURN(const std::vector<std::string> names, NamesIn(from));
  for (const std::string& name : names) {
    if (!IsNodeFile(name) && name != "etcd") {
      continue;
    }
    HF_RETURN_IF_ERROR(RemoveAll(to / name));
    HF_RETURN_IF_ERROR(Move(from / name, to / name));
  }
  return {};
}

}  // namespace

Result<FileDescriptor> DataDirectory::TryLock(Lock lock) const {
  HF_RETURN_IF_ERROR(storage::PosixFileSystem().CreateDirectory(path_));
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
  HF_ASSIGN_OR_RETURN(const std::string text, ReadRecordFile(path));
  const Result<Membership> membership = MembershipFromJson(text);
  if (!membership.ok()) {
    return membership.error().WithContext("cannot use " + path.string());
  }
  return std::optional(*membership);
}

Status DataDirectory::WriteMembership(const Membership& membership) const {
  return WritePrivateFile(path_ / kMembershipName, MembershipToJson(membership));
}

Result<DataDirectory::Contents> DataDirectory::ReadContents() const {
  HF_ASSIGN_OR_RETURN(const std::vector<std::string> logs, NamesIn(member_path() / "member/wal"));
  HF_ASSIGN_OR_RETURN(const bool has_log_id, IsPresent(path_ / journal::kLogIdName));
  const Result<std::string> log_id = ReadRecordFile(path_ / journal::kLogIdName);
  return Contents{std::any_of(logs.begin(), logs.end(),
                              [](const std::string& name) { return name.ends_with(".wal"); }),
                  has_log_id, log_id.ok() && !ParseId(*log_id).has_value()};
}

Result<std::string> DataDirectory::KeepVolumeId(bool is_empty) const {
  const Path path = path_ / "volume-id";
  if (!is_empty) {
    HF_RETURN_IF_ERROR(Exists(path) ? RemoveFile(path) : Status());
    return std::string();
  }
  HF_RETURN_IF_ERROR(StoreFileOnce(path, ToHex(RandomId())));
  return ReadSmallFile(path);
}

std::uint64_t DataDirectory::ReadLastToken() const {
  storage::PosixFileSystem files;
  return engine::ReadLogMemory(files, path_).token;
}

Status DataDirectory::RevokeFileTokens(const std::vector<auth::TokenHash>& tokens) const {
  if (tokens.empty()) {
    return {};
  }
  const Path path = path_ / auth::TokenMemory::kFileName;
  Result<auth::TokenMemory> stored = auth::TokenMemory::Parse(ReadOrEmpty(path));
  auth::TokenMemory memory = stored.ok() ? std::move(*stored) : auth::TokenMemory();
  memory.Revoke(tokens);
  return StoreFile(path, memory.Format());
}

Status DataDirectory::InheritTokenMemory(const std::vector<auth::TokenMemory>& peers) const {
  HF_CHECK(!peers.empty(), "there is a memory to inherit");
  auth::TokenMemory merged = std::ranges::max(
      peers, {}, [](const auth::TokenMemory& peer) { return peer.Format().size(); });
  for (const auth::TokenMemory& peer : peers) {
    merged.Revoke(peer.ListRevoked());
  }
  const Path path = path_ / auth::TokenMemory::kFileName;
  if (const Result<auth::TokenMemory> own = auth::TokenMemory::Parse(ReadOrEmpty(path)); own.ok()) {
    merged.Revoke(own->ListRevoked());
  }
  return WritePrivateFile(path, merged.Format());
}

std::string DataDirectory::ReadOverlookedVoter() const {
  const Path path = path_ / kOverlookedName;
  if (!Exists(path)) {
    return {};
  }
  // The name is only for a message, so a damaged file still counts.
  const std::string name = ReadOrEmpty(path);
  return name.empty() ? "another machine" : name;
}

Status DataDirectory::StoreOverlookedVoter(const std::string& name) const {
  const Path path = path_ / kOverlookedName;
  if (!name.empty()) {
    return StoreFile(path, name);
  }
  return Exists(path) ? RemoveFile(path) : Status();
}

Status DataDirectory::RemovePartialDatabases() const {
  const Path folder = member_path() / "member/snap";
  HF_ASSIGN_OR_RETURN(const std::vector<std::string> names, NamesIn(folder));
  for (const std::string& name : names) {
    HF_RETURN_IF_ERROR(name.starts_with("tmp") ? RemoveFile(folder / name) : Status());
  }
  return {};
}

Status DataDirectory::CopyNodeData(const Path& target) const {
  storage::PosixFileSystem files;
  HF_ASSIGN_OR_RETURN(const std::vector<std::string> names, NamesIn(path_));
  HF_RETURN_IF_ERROR(files.CreateDirectory(target));
  for (const std::string& name : names) {
    if (!IsNodeFile(name)) {
      continue;
    }
    std::error_code error;
    std::filesystem::copy_file(path_ / name, target / name, error);
    if (error) {
      return IoError(fmt::format("cannot copy {}: {}", (path_ / name).string(), error.message()));
    }
    // A new snapshot may refer to the copy of an extent.
    HF_ASSIGN_OR_RETURN(const auto copy, files.Open(target / name, false));
    HF_RETURN_IF_ERROR(copy->Sync());
  }
  return {};
}

Status DataDirectory::SetAside(std::uint64_t generation) const {
  HF_RETURN_IF_ERROR(MoveData(path_, path_ / fmt::format("{}{:016}", kAsidePrefix, generation)));
  HF_RETURN_IF_ERROR(StoreOverlookedVoter({}));
  HF_ASSIGN_OR_RETURN(std::vector<std::string> names, NamesIn(path_));
  std::erase_if(names, [](const std::string& name) { return !name.starts_with(kAsidePrefix); });
  for (std::size_t i = 0; i + kAsideFoldersKept < names.size(); ++i) {
    HF_RETURN_IF_ERROR(RemoveAll(path_ / names[i]));
  }
  return {};
}

// A reset that was interrupted runs again, and must keep the files that it has already moved.
Status DataDirectory::Reset() const {
  const Path collected = path_ / fmt::format("{}.partial", kReplacedName);
  HF_RETURN_IF_ERROR(MoveData(path_, collected));
  HF_RETURN_IF_ERROR(RemoveAll(DataDirectory(collected).member_path()));
  HF_ASSIGN_OR_RETURN(const std::vector<std::string> names, NamesIn(collected));
  if (names.empty()) {
    return RemoveAll(collected);
  }
  HF_RETURN_IF_ERROR(RemoveAll(path_ / kReplacedName));
  return Move(collected, path_ / kReplacedName);
}

Status DataDirectory::CommitRecovery(const DataDirectory& prepared) const {
  HF_RETURN_IF_ERROR(Move(prepared.path(), path_ / kRecoveredName));
  return FinishRecovery();
}

Status DataDirectory::FinishRecovery() const {
  const DataDirectory recovered(path_ / kRecoveredName);
  HF_ASSIGN_OR_RETURN(const std::optional<Membership> record, recovered.ReadMembership());
  // The new membership is moved in only when all old data is out of the way.
  if (record.has_value()) {
    HF_RETURN_IF_ERROR(SetAside(record->cluster.generation));
    HF_RETURN_IF_ERROR(Move(recovered.path() / kMembershipName, path_ / kMembershipName));
  }
  HF_RETURN_IF_ERROR(MoveData(recovered.path(), path_));
  HF_RETURN_IF_ERROR(RemoveAll(recovered.path()));
  return RemoveAll(staging_path());
}

}  // namespace holdfast::cluster
