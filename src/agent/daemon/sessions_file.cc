// Reads, appends to and compacts the agent's sessions file.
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

namespace holdfast::agent_daemon {
namespace {

constexpr std::string_view kFormat = "holdfast agent sessions 1\n";
constexpr std::size_t kSlackBytes = std::size_t{1} << 20U;
constexpr std::size_t kRecordOverheadBytes = 32;  // The approximate overhead of a record.
constexpr std::chrono::seconds kFileCheckInterval{1};

std::string InUseMessage(const std::string& path) {
  return "another agent keeps its sessions in " + path;
}

// The header has its own checksum, so that a damaged length is not mistaken for a truncated write.
void AppendRecord(const Id128& key, const std::string& record, std::string& out) {
  ByteWriter header;
  header.PutRaw(key.data(), key.size());
  const std::array<std::uint32_t, 2> numbers{static_cast<std::uint32_t>(record.size()),
                                             Crc32c(record)};
  header.PutRaw(numbers.data(), sizeof numbers);
  const std::uint32_t header_crc = Crc32c(header.bytes());
  header.PutRaw(&header_crc, sizeof header_crc);
  out.append(header.bytes()).append(record);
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

Result<SessionsFile> SessionsFile::Open(const std::string& path, std::string boot,
                                        std::string& note) {
  Result<FileDescriptor> lock = LockFile(path + ".lock", InUseMessage(path));
  if (!lock.ok()) {
    return lock.error();
  }
  SessionsFile file(path, std::move(boot), std::move(*lock));
  if (struct stat existing{}; lstat(path.c_str(), &existing) == 0) {
    const Result<std::string> bytes = ReadTextFile(path);
    note = existing.st_uid != geteuid() || !S_ISREG(existing.st_mode)
               ? "it is not a regular file owned by this user"
           : bytes.ok() ? file.Read(*bytes)
                        : bytes.error().message;
  }
  if (const Status written = note.empty() ? file.RewriteAtStart() : file.Clear(); !written.ok()) {
    return written.error();
  }
  return file;
}

std::string SessionsFile::Read(std::string_view bytes) {
  constexpr std::size_t kHeaderBytes = sizeof(Id128) + 3 * sizeof(std::uint32_t);
  if (!bytes.starts_with(kFormat)) {
    return "it has an unknown format";
  }
  bytes.remove_prefix(kFormat.size());
  if (!bytes.starts_with(boot_ + "\n")) {
    return "the machine has rebooted since it was written";
  }
  bytes.remove_prefix(boot_.size() + 1);
  while (bytes.size() >= kHeaderBytes) {
    ByteReader in(bytes);
    Id128 key{};
    std::array<std::uint32_t, 3> numbers{};
    in.Raw(key.data(), key.size());
    in.Raw(numbers.data(), sizeof numbers);
    const auto [size, record_crc, header_crc] = numbers;
    const std::string_view record = bytes.substr(kHeaderBytes, size);
    if (header_crc != Crc32c(bytes.substr(0, kHeaderBytes - sizeof header_crc)) ||
        (record.size() == size && record_crc != Crc32c(record))) {
      return "it is damaged";
    }
    if (record.size() < size) {
      break;  // The write was cut short, so the agent never acted on this record.
    }
    Apply(key, std::string(record));
    bytes.remove_prefix(kHeaderBytes + size);
  }
  return {};
}

void SessionsFile::Apply(const Id128& key, std::string&& record) {
  if (const auto old = records_.find(key); old != records_.end()) {
    live_bytes_ -= kRecordOverheadBytes + old->second.size();
    records_.erase(old);
  }
  if (!record.empty()) {
    live_bytes_ += kRecordOverheadBytes + record.size();
    records_.emplace(key, std::move(record));
  }
}

Status SessionsFile::Write(std::vector<std::pair<Id128, std::string>>&& changes) {
  std::string bytes;
  for (auto& [key, record] : changes) {
    AppendRecord(key, record, bytes);
    Apply(key, std::move(record));
  }
  file_bytes_ += bytes.size();
  const auto now = std::chrono::steady_clock::now();
  const bool check_is_due = now >= next_check_;
  next_check_ = check_is_due ? now + kFileCheckInterval : next_check_;
  Status written;
  if ((check_is_due && !IsFileAt(file_, path_)) ||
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

Status SessionsFile::Discard(const Error& failure) {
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

void SessionsFile::LogFailure(const Error& failure) {
  if (failure_log_->Allow()) {
    failure_was_logged_ = true;
    log::Error(
        "cannot save the sessions to disk, so they would be lost if the agent restarted "
        "error=\"{}\"",
        failure.message);
  }
}

Status SessionsFile::RewriteAtStart() {
  Status written = Rewrite();
  return !written.ok() && written.error().code == ErrorCode::kDiskFull ? Discard(written.error())
                                                                       : written;
}

Status SessionsFile::Clear() {
  records_.clear();
  live_bytes_ = 0;
  return RewriteAtStart();
}

Status SessionsFile::Rewrite() {
  if (Status locked = RefreshLock(lock_, path_ + ".lock", InUseMessage(path_)); !locked.ok()) {
    return locked;
  }
  std::string bytes = std::string(kFormat) + boot_ + "\n";
  for (const auto& [key, record] : records_) {
    AppendRecord(key, record, bytes);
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
    log::Info("sessions are being saved to disk again file={}", path_);
  }
  file_ = std::move(file);
  file_bytes_ = bytes.size();
  return {};
}

}  // namespace holdfast::agent_daemon
