#include "service/observe/audit_files.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <system_error>
#include <utility>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "common/base/time_text.h"

namespace holdfast::observe {
namespace {

namespace fs = std::filesystem;

constexpr Duration kDay = Seconds(86'400);

// Returns a name for a rotated file that no other has, even if the clock has been here before.
std::string UnusedName(const std::string& path, WallTime time) {
  for (std::error_code ignored;; time += Millis(1)) {
    // The compressed file appears before the other one is removed, so it is checked second.
    if (std::string name = path + "." + FormatFileTime(time);
        !fs::exists(name, ignored) && !fs::exists(name + ".gz", ignored)) {
      return name;
    }
  }
}

}  // namespace

fs::path HiddenFileBeside(const std::string& log_path, const std::string& suffix) {
  std::error_code ignored;
  const fs::path log = fs::absolute(log_path, ignored);
  return log.parent_path() / ("." + log.filename().string() + "." + suffix);
}

Status AuditFile::Open() {
  FileDescriptor file(open(path_.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600));
  struct stat info {};
  if (!file.ok() || fstat(file.get(), &info) != 0) {
    return IoError("cannot open the audit log " + path_ + ": " +
                   std::generic_category().message(errno));
  }
  char last = '\n';
  if (S_ISREG(info.st_mode) && info.st_size > 0) {
    std::ifstream(path_).seekg(-1, std::ios::end).get(last);
  }
  file_ = std::make_shared<FileDescriptor>(std::move(file));
  is_regular_ = S_ISREG(info.st_mode);
  is_torn_ = last != '\n';
  size_ = static_cast<std::uint64_t>(info.st_size);
  written_at_ = WallTime(Seconds(info.st_mtime));
  std::error_code ignored;
  if (FileDescriptor folder(open(fs::canonical(path_, ignored).parent_path().c_str(),
                                 O_RDONLY | O_DIRECTORY | O_CLOEXEC));
      folder.ok()) {
    folder_ = std::make_shared<FileDescriptor>(std::move(folder));
  }
  // The file may be new, or have lines that a killed process did not sync.
  NoteUnsynced(file_);
  NoteUnsynced(folder_);
  return {};
}

Status AuditFile::Append(const std::string& lines, WallTime now) {
  const std::string text = is_torn_ ? "\n" + lines : lines;
  for (std::size_t done = 0; done < text.size();) {
    const ssize_t written = write(file_->get(), text.data() + done, text.size() - done);
    if (written > 0) {
      done += static_cast<std::size_t>(written);
      size_ += static_cast<std::uint64_t>(written);
      is_torn_ = text[done - 1] != '\n';
      written_at_ = now;
      NoteUnsynced(file_);
    } else if (errno != EINTR) {
      return IoError(std::generic_category().message(errno));
    }
  }
  return {};
}

Status AuditFile::RotateIfDue(WallTime now) {
  const Duration period =
      rotation_.keep_for > Duration::zero() ? std::min(rotation_.keep_for, kDay) : kDay;
  const bool is_old = written_at_.time_since_epoch() / period != now.time_since_epoch() / period;
  // A file that was deleted to make room keeps its space for as long as it is open.
  if (struct stat info{}; fstat(file_->get(), &info) != 0 || info.st_nlink == 0) {
    HF_RETURN_IF_ERROR(Open());
  }
  if (rotation_.file_bytes == 0 || size_ == 0 || (size_ < rotation_.file_bytes && !is_old)) {
    return {};
  }
  // The file is missing if logrotate has just moved it.
  if (std::error_code ignored; fs::is_regular_file(fs::symlink_status(path_, ignored)) &&
                               rename(path_.c_str(), UnusedName(path_, now).c_str()) != 0) {
    return ErrnoError("rotate " + path_);
  }
  // The rotated file is about to be compressed and deleted.
  file_ = std::make_shared<FileDescriptor>();
  HF_RETURN_IF_ERROR(Open());
  size_ = 0;  // A file behind a link keeps growing, and must not be opened again for each line.
  return {};
}

std::vector<SharedDescriptor> AuditFile::TakeUnsynced() {
  return std::exchange(unsynced_, {});
}

void AuditFile::NoteUnsynced(const SharedDescriptor& file) {
  if (is_regular_ && file->ok() && !std::ranges::contains(unsynced_, file)) {
    unsynced_.push_back(file);
  }
}

}  // namespace holdfast::observe
