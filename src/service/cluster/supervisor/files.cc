#include "service/cluster/supervisor/files.h"

#include <system_error>

#include <unistd.h>

#include "common/base/errors.h"
#include "common/base/status_macros.h"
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

std::string ReadOrEmpty(const Path& path) {
  const Result<std::string> text = ReadSmallFile(path);
  return text.ok() ? *text : "";
}

Status WritePrivateFile(const Path& path, const std::string& text) {
  storage::PosixFileSystem files;
  if (!Exists(FolderOf(path))) {
    HF_RETURN_IF_ERROR(files.CreateDirectory(FolderOf(path)));
  }
  return storage::ReplaceFile(files, FolderOf(path), path, path.string() + ".new",
                              [&text] { return Result<std::string>(text); });
}

Status StoreFile(const Path& path, const Result<std::string>& text) {
  HF_RETURN_IF_ERROR(text);
  return ReadOrEmpty(path) == *text && Exists(path) ? Status() : WritePrivateFile(path, *text);
}

Status StoreFileOnce(const Path& path, const Result<std::string>& text) {
  return Exists(path) ? Status() : StoreFile(path, text);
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
  HF_RETURN_IF_ERROR(files.CreateDirectory(FolderOf(to)));
  HF_RETURN_IF_ERROR(files.Rename(from, to));
  HF_RETURN_IF_ERROR(files.SyncDirectory(FolderOf(to)));
  return files.SyncDirectory(FolderOf(from));
}

}  // namespace holdfast::cluster
