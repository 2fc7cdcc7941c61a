#include "service/observe/audit_files.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <map>
#include <system_error>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zlib.h>

#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "common/base/time_text.h"

namespace holdfast::observe {
namespace {

namespace fs = std::filesystem;

constexpr Duration kDay = Seconds(86'400);

// The temporary file is hidden, so that a pattern such as audit.jsonl* does not match it.
Status CompressFile(const fs::path& path, const fs::path& temporary) {
  std::ifstream input(path, std::ios::binary);
  const FileDescriptor file(
      open(temporary.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));
  gzFile output = file.ok() ? gzdopen(fcntl(file.get(), F_DUPFD_CLOEXEC, 0), "wb1") : nullptr;
  std::string piece(std::size_t{64} << 10U, '\0');
  bool ok = output != nullptr;
  while (ok && input.read(piece.data(), std::ssize(piece)).gcount() > 0) {
    ok = gzwrite(output, piece.data(), static_cast<unsigned>(input.gcount())) > 0;
  }
  if (gzclose(output) == Z_OK && ok && input.eof() && fsync(file.get()) == 0 &&
      rename(temporary.c_str(), (path.string() + ".gz").c_str()) == 0 &&
      unlink(path.c_str()) == 0) {
    return {};
  }
  const Error error = ErrnoError("compress " + path.string());
  unlink(temporary.c_str());
  return error;
}

}  // namespace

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
  file_ = std::move(file);
  is_torn_ = last != '\n';
  size_ = static_cast<std::uint64_t>(info.st_size);
  written_at_ = WallTime(Seconds(info.st_mtime));
  // After a boot the clock may not be set yet, and the newest records must not pass for the oldest.
  rotated_at_ = rotated_at_ == WallTime() && size_ > 0 ? written_at_ : rotated_at_;
  return {};
}

Status AuditFile::Append(const std::string& lines, WallTime now) {
  const std::string text = is_torn_ ? "\n" + lines : lines;
  for (std::size_t done = 0; done < text.size();) {
    const ssize_t written = write(file_.get(), text.data() + done, text.size() - done);
    if (written > 0) {
      done += static_cast<std::size_t>(written);
      size_ += static_cast<std::uint64_t>(written);
      is_torn_ = text[done - 1] != '\n';
      written_at_ = now;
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
  if (struct stat info{}; fstat(file_.get(), &info) != 0 || info.st_nlink == 0) {
    HF_RETURN_IF_ERROR(Open());
  }
  if (rotation_.file_bytes == 0 || size_ == 0 || (size_ < rotation_.file_bytes && !is_old)) {
    return {};
  }
  rotated_at_ = std::max(now, rotated_at_ + Millis(1));
  // The file is missing if logrotate has just moved it.
  if (std::error_code ignored;
      fs::is_regular_file(fs::symlink_status(path_, ignored)) &&
      rename(path_.c_str(), (path_ + "." + FormatFileTime(rotated_at_)).c_str()) != 0) {
    return ErrnoError("rotate " + path_);
  }
  file_.Close();  // The rotated file is about to be compressed and deleted.
  HF_RETURN_IF_ERROR(Open());
  size_ = 0;  // A file behind a link keeps growing, and must not be opened again for each line.
  return {};
}

Status TidyAuditFiles(const std::string& path, const AuditRotation& rotation, WallTime now,
                      const std::stop_token& stop) {
  std::error_code error;
  const fs::path current = fs::absolute(path, error);
  const std::string prefix = current.filename().string() + ".";
  std::map<WallTime, fs::path, std::greater<>> rotated;
  for (fs::directory_iterator at(current.parent_path(), error), end; at != end;
       at.increment(error)) {
    const std::string name =
        at->path().extension() == ".gz" ? at->path().stem() : at->path().filename();
    if (const auto time =
            name.starts_with(prefix) ? ParseFileTime(name.substr(prefix.size())) : std::nullopt) {
      // After a crash, a file can exist in both forms. It is then compressed again.
      fs::path& file = rotated[*time];
      file = file.empty() ? at->path() : std::min(file, at->path());
    }
  }
  Status done;
  std::uint64_t total = 0;
  for (auto [time, file] : rotated) {
    const auto is_beyond_limits = [&, age = now - time] {
      return (rotation.keep_bytes > 0 && total > rotation.keep_bytes) ||
             (rotation.keep_for > Duration::zero() && age > rotation.keep_for);
    };
    if (!is_beyond_limits() && file.extension() != ".gz" && done.ok() && !stop.stop_requested()) {
      done = CompressFile(file, current.parent_path() / ("." + prefix + "tmp"));
      file += done.ok() ? ".gz" : "";
    }
    const std::uintmax_t size = fs::file_size(file, error);
    total += error ? 0 : size;
    if (is_beyond_limits() && !stop.stop_requested() && !fs::remove(file, error) && error) {
      done = IoError("cannot delete " + file.string() + ": " + error.message());
    }
  }
  return done;
}

}  // namespace holdfast::observe
