// An empty file that exists while a server writes the audit log. If it is there at a start, the
// previous process stopped without syncing all its records. A last line could not say that, because
// a file may have been rotated away or be a pipe.
#pragma once

#include <filesystem>
#include <string>

#include "common/base/file_descriptor.h"
#include "holdfast/result.h"

namespace holdfast::observe {

class AuditMarker {
 public:
  // Creates the marker durably beside the log, or takes over the one that is there. It goes into
  // `spare_folder` if the log is a link, pipe or device, or is in a folder that is not writable.
  // If a running process holds the marker, the result is empty and leaves it alone.
  static Result<AuditMarker> Take(const std::string& log_path, const std::string& spare_folder);

  // Returns whether an earlier process has left the marker behind.
  bool was_left() const { return was_left_; }
  // Declares a clean stop. The destructor does not, and only gives up the lock.
  void Remove();

 private:
  std::filesystem::path path_;
  FileDescriptor locked_;
  bool was_left_ = false;
};

}  // namespace holdfast::observe
