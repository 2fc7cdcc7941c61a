#include "common/storage/replace_file.h"

#include <memory>
#include <utility>

namespace holdfast::storage {

Status ReplaceFile(FileSystem& files, const std::string& directory, const std::string& path,
                   const std::string& temporary, const std::function<Result<std::string>()>& text,
                   ReplaceProgress* progress) {
  if (files.Exists(temporary)) {
    if (Status removed = files.Remove(temporary); !removed.ok()) {
      return removed;
    }
  }
  Result<std::unique_ptr<File>> file = files.Create(temporary);
  if (!file.ok()) {
    return file.error();
  }
  const Result<std::string> bytes = text();
  if (!bytes.ok()) {
    return bytes.error();
  }
  ReplaceProgress unused;
  ReplaceProgress& reached = progress != nullptr ? *progress : unused;
  Status done = (*file)->WriteAt(0, *bytes);
  if (done.ok()) {
    done = (*file)->Sync();
    reached.sync_failed = !done.ok();
  }
  if (done.ok()) {
    done = files.Rename(temporary, path);
  }
  if (done.ok()) {
    reached.file = std::move(*file);
    done = files.SyncDirectory(directory);
    reached.sync_failed = !done.ok();
  }
  return done;
}

}  // namespace holdfast::storage
