#include "service/cluster/supervisor/files.h"

#include <system_error>

#include <unistd.h>

#include "common/base/errors.h"
#include "common/base/text_file.h"
#include "common/storage/posix_file_system.h"
#include "common/storage/replace_file.h"

namespace holdfast::cluster {
namespace {

Path FolderOf(const Path& path) {
  return path.has_parent_path() ? path.parent_path() : ".";
}

}  // namespace

bool Exists(const Path& path) {
  std::error_code ignored;
  return std::filesystem::exists(path, ignored);
}

Result<bool> IsPresent(const Path& path) {
  if (access(path.c_str(), F_OK) == 0) {
    return true;
  }
  return errno == ENOENT ? Result<bool>(false) : ErrnoError("read " + path.string());
}

Result<std::string> ReadSmallFile(const Path& path) {
  return ReadTextFile(path, std::size_t{1} << 20U);
}

Status WritePrivateFile(const Path& path, const std::string& text) {
  storage::PosixFileSystem files;
  const Status created = Exists(FolderOf(path)) ? Status() : files.CreateDirectory(FolderOf(path));
  return created.ok() ? storage::ReplaceFile(files, FolderOf(path), path, path.string() + ".new",
                                             [&text] { return Result<std::string>(text); })
                      : created;
}

Status RemoveFile(const Path& path) {
  if (!Exists(path)) {
    return {};
  }
  return unlink(path.c_str()) == 0 ? storage::PosixFileSystem().SyncDirectory(FolderOf(path))
                                   : ErrnoError("delete " + path.string());
}

Status RemoveAll(const Path& path) {
  if (!Exists(path)) {
    return {};
  }
  std::error_code error;
  std::filesystem::remove_all(path, error);
  return error ? IoError("cannot delete " + path.string() + ": " + error.message())
               : storage::PosixFileSystem().SyncDirectory(FolderOf(path));
}

Status Move(const Path& from, const Path& to) {
  storage::PosixFileSystem files;
  Status done = files.CreateDirectory(FolderOf(to));
  done = done.ok() ? files.Rename(from, to) : done;
  done = done.ok() ? files.SyncDirectory(FolderOf(to)) : done;
  return done.ok() ? files.SyncDirectory(FolderOf(from)) : done;
}

}  // namespace holdfast::cluster
