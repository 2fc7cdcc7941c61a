#include "agent/daemon/sessions_file.h"

#include <array>
#include <cstdint>
#include <cstdio>

#include <fcntl.h>
#include <sys/stat.h>

#include "agent/daemon/agent_socket.h"
#include "common/base/bytes.h"
#include "common/base/crc32c.h"
#include "common/base/errors.h"
#include "common/base/log.h"
#include "common/base/text_file.h"

namespace holdfast::agent_host {
namespace {

constexpr std::string_view kFormat = "holdfast agent sessions 1\n";
constexpr std::size_t kSlackBytes = std::size_t{1} << 20U;
constexpr std::size_t kFrameBytes = 32;  // about, beside the record
constexpr std::chrono::seconds kFileCheckInterval{1};

std::string InUseMessage(const std::string& path) {
  return "another agent keeps its sessions in " + path;
}

// The length has a checksum of its own, so that damage is told from the end of a write that was
// cut short.
void Frame(const Id128& key, const std::string& record, std::string& out) {
  ByteWriter head;
  head.PutRaw(key.data(), key.size());
  const std::array<std::uint32_t, 2> numbers{static_cast<std::uint32_t>(record.size()),
                                             Crc32c(record)};
  head.PutRaw(numbers.data(), sizeof numbers);
  const std::uint32_t of_head = Crc32c(head.bytes());
  head.PutRaw(&of_head, sizeof of_head);
  out.append(head.bytes()).append(record);
}

bool WriteAll(const FileDescriptor& file, std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t written = write(file.get(), bytes.data(), bytes.size());
    if (written < 0 && errno != EINTR) {
      return false;
    }
    bytes.remove_prefix(written < 0 ? 0 : static_cast<std::size_t>(written));
  }
  return true;
}

}  // namespace

std::string BootId() {
  const Result<std::string> id = ReadTextFile("/proc/sys/kernel/random/boot_id");
  return id.ok() ? id->substr(0, id->find('\n')) : ToHex(RandomId());
}

Result<SavedFile> SavedFile::Open(const std::string& path, std::string boot, std::string& note) {
  Result<FileDescriptor> lock = LockFile(path + ".lock", InUseMessage(path));
  if (!lock.ok()) {
    return lock.error();
  }
  SavedFile file(path, std::move(boot), std::move(*lock));
  if (struct stat there{}; lstat(path.c_str(), &there) == 0) {
    const Result<std::string> bytes = ReadTextFile(path);
    note = there.st_uid != geteuid() || !S_ISREG(there.st_mode) ? "it is not this user's own file"
           : bytes.ok()                                         ? file.Read(*bytes)
                                                                : bytes.error().message;
  }
  if (const Status written = note.empty() ? file.RewriteAtStart() : file.Clear(); !written.ok()) {
    return written.error();
  }
  return file;
}

std::string SavedFile::Read(std::string_view bytes) {
  constexpr std::size_t kHeadBytes = sizeof(Id128) + 3 * sizeof(std::uint32_t);
  if (!bytes.starts_with(kFormat)) {
    return "it is of another format";
  }
  bytes.remove_prefix(kFormat.size());
  if (!bytes.starts_with(boot_ + "\n")) {
    return "the machine has started anew since it was written";
  }
  bytes.remove_prefix(boot_.size() + 1);
  while (bytes.size() >= kHeadBytes) {
    ByteReader in(bytes);
    Id128 key{};
    std::array<std::uint32_t, 3> numbers{};
    in.Raw(key.data(), key.size());
    in.Raw(numbers.data(), sizeof numbers);
    const auto [size, of_record, of_head] = numbers;
    const std::string_view record = bytes.substr(kHeadBytes, size);
    if (of_head != Crc32c(bytes.substr(0, kHeadBytes - sizeof of_head)) ||
        (record.size() == size && of_record != Crc32c(record))) {
      return "it is damaged";
    }
    if (record.size() < size) {
      break;  // nothing that rests on it was done
    }
    Apply(key, std::string(record));
    bytes.remove_prefix(kHeadBytes + size);
  }
  return {};
}

void SavedFile::Apply(const Id128& key, std::string&& record) {
  if (const auto old = records_.find(key); old != records_.end()) {
    live_bytes_ -= kFrameBytes + old->second.size();
    records_.erase(old);
  }
  if (!record.empty()) {
    live_bytes_ += kFrameBytes + record.size();
    records_.emplace(key, std::move(record));
  }
}

Status SavedFile::Write(std::vector<std::pair<Id128, std::string>>&& changes) {
  std::string bytes;
  for (auto& [key, record] : changes) {
    Frame(key, record, bytes);
    Apply(key, std::move(record));
  }
  file_bytes_ += bytes.size();
  const auto now = std::chrono::steady_clock::now();
  const bool checks = now >= next_check_;
  next_check_ = checks ? now + kFileCheckInterval : next_check_;
  Status written;
  if ((checks && !IsFileAt(file_, path_)) ||
      (is_saved() && file_bytes_ > 4 * live_bytes_ + kSlackBytes)) {
    written = Rewrite();
  } else if (is_saved() && !WriteAll(file_, bytes)) {
    written = ErrnoError("write " + path_);
  }
  if (written.ok() || is_saved()) {
    return written.ok() ? written : Discard(written.error());
  }
  LogFailure(written.error());
  return {};
}

Status SavedFile::Discard(const Error& failure) {
  // A path that no longer names this file may belong to another agent.
  const bool owns_path = !file_.ok() || IsFileAt(file_, path_);
  const bool emptied = file_.ok() && ftruncate(file_.get(), 0) == 0;
  const bool removed = owns_path && (unlink(path_.c_str()) == 0 || errno == ENOENT);
  if (!emptied && !removed) {
    return failure;
  }
  file_ = FileDescriptor();
  LogFailure(failure);
  return {};
}

void SavedFile::LogFailure(const Error& failure) {
  if (failure_log_->Allow()) {
    failure_was_logged_ = true;
    log::Error(
        "sessions are kept in memory only, and would not survive a restart of the agent "
        "error=\"{}\"",
        failure.message);
  }
}

Status SavedFile::RewriteAtStart() {
  Status written = Rewrite();
  return !written.ok() && written.error().code == ErrorCode::kDiskFull ? Discard(written.error())
                                                                       : written;
}

Status SavedFile::Clear() {
  records_.clear();
  live_bytes_ = 0;
  return RewriteAtStart();
}

Status SavedFile::Rewrite() {
  if (Status locked = RefreshLock(lock_, path_ + ".lock", InUseMessage(path_)); !locked.ok()) {
    return locked;
  }
  std::string bytes = std::string(kFormat) + boot_ + "\n";
  for (const auto& [key, record] : records_) {
    Frame(key, record, bytes);
  }
  const std::string fresh = path_ + ".new";
  unlink(fresh.c_str());
  FileDescriptor file(open(fresh.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (!file.ok() || !WriteAll(file, bytes) || std::rename(fresh.c_str(), path_.c_str()) != 0) {
    const bool is_full = errno == ENOSPC || errno == EDQUOT;
    Error error = ErrnoError("write " + path_);
    error.code = is_full ? ErrorCode::kDiskFull : error.code;
    unlink(fresh.c_str());
    return error;
  }
  if (std::exchange(failure_was_logged_, false)) {
    log::Info("sessions are saved again file={}", path_);
  }
  file_ = std::move(file);
  file_bytes_ = bytes.size();
  return {};
}

}  // namespace holdfast::agent_host
