// Replaces a small file atomically, so that it is complete even if the machine fails meanwhile.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "common/storage/file_system.h"

namespace holdfast::storage {

// How far ReplaceFile got, for a caller that continues after a failure.
struct ReplaceProgress {
  // The new file, still open. It is set once it has taken the place of the old one.
  std::unique_ptr<File> file;
  // Whether the error is that of a sync, after which the content of the disk is unknown.
  bool sync_failed = false;
};

// Gives `path`, which is in `directory`, new content. The content is written to the file
// `temporary` first, and `text` is called once that file exists. A `temporary` that an earlier
// process left is removed.
Status ReplaceFile(FileSystem& files, const std::string& directory, const std::string& path,
                   const std::string& temporary, const std::function<Result<std::string>()>& text,
                   ReplaceProgress* progress = nullptr);

}  // namespace holdfast::storage
