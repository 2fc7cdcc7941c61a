// The files of the audit log: the one that grows, and the older ones beside it, which are named
// PATH.TIME and then PATH.TIME.gz. Files with other names, such as those of logrotate, are ignored.
#pragma once

#include <cstdint>
#include <stop_token>
#include <string>

#include "common/base/file_descriptor.h"
#include "common/base/time.h"
#include "holdfast/result.h"

namespace holdfast::observe {

// Zero turns each of these off.
struct AuditRotation {
  std::uint64_t file_bytes = 0;  // A file is rotated at this size, and at the end of each UTC day.
  std::uint64_t keep_bytes = 0;  // The limit for all rotated files together.
  Duration keep_for{};
};

class AuditFile {
 public:
  AuditFile(std::string path, const AuditRotation& rotation)
      : path_(std::move(path)), rotation_(rotation) {}

  // Creates the file with mode 0600, or continues it. After an error the old file stays in use.
  Status Open();
  // `lines` begin on a new line, even if a crash or a failed write has cut the last one short.
  Status Append(const std::string& lines, WallTime now);
  bool is_torn() const { return is_torn_; }
  // Only a regular file is rotated, and not a link, pipe or device. A deleted one is replaced.
  Status RotateIfDue(WallTime now);

 private:
  std::string path_;
  AuditRotation rotation_;
  FileDescriptor file_;
  bool is_torn_ = false;
  std::uint64_t size_ = 0;
  WallTime written_at_{};
  WallTime rotated_at_{};
};

// Removes the rotated files beyond the limits, oldest first, and compresses the others.
Status TidyAuditFiles(const std::string& path, const AuditRotation& rotation, WallTime now,
                      const std::stop_token& stop = {});

}  // namespace holdfast::observe
