#include "service/observe/audit_marker.h"

#include <cerrno>
#include <system_error>
#include <tuple>

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "common/storage/posix_file_system.h"
#include "service/observe/audit_files.h"

namespace holdfast::observe {

Result<AuditMarker> AuditMarker::Take(const std::string& log_path,
                                      const std::string& spare_folder) {
  storage::PosixFileSystem files;
  AuditMarker marker;
  marker.path_ = HiddenFileBeside(log_path, "running");
  std::error_code ignored;
  if (!std::filesystem::is_regular_file(std::filesystem::symlink_status(log_path, ignored)) ||
      access(marker.path_.parent_path().c_str(), W_OK) != 0) {
    HF_RETURN_IF_ERROR(files.CreateDirectory(spare_folder));
    marker.path_ = spare_folder / marker.path_.filename();
  }
  // A process that is just stopping may remove the file between our open and our lock.
  for (struct stat info{}; info.st_nlink == 0;) {
    marker.was_left_ = files.Exists(marker.path_);
    marker.locked_ = FileDescriptor(open(marker.path_.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
    if (!marker.locked_.ok() || fstat(marker.locked_.get(), &info) != 0) {
      return ErrnoError("create " + marker.path_.string());
    }
    // A second server that was started by mistake gets here before it finds the data in use.
    if (flock(marker.locked_.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
      return AuditMarker();
    }
    std::ignore = fstat(marker.locked_.get(), &info);
  }
  HF_RETURN_IF_ERROR(files.SyncDirectory(marker.path_.parent_path()));
  return marker;
}

void AuditMarker::Remove() {
  // If either step fails, the next start only reports a gap in which nothing was lost.
  if (locked_.ok() && unlink(path_.c_str()) == 0) {
    std::ignore = storage::PosixFileSystem().SyncDirectory(path_.parent_path());
  }
  locked_.Close();
}

}  // namespace holdfast::observe
