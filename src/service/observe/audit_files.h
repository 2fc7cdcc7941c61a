// The files of the audit log: the one that grows, and the older ones beside it, which are named
// PATH.TIME and then PATH.TIME.gz. Files with other names, such as those of logrotate, are ignored.
#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>
#include <vector>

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

// A descriptor stays open until it has been synced, even if its file is rotated meanwhile.
using SharedDescriptor = std::shared_ptr<const FileDescriptor>;

// Returns the absolute path of ".NAME.SUFFIX", which a pattern such as audit.jsonl* does not match.
std::filesystem::path HiddenFileBeside(const std::string& log_path, const std::string& suffix);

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
  // Returns the files and folders that have changed since the last call, earliest first.
  std::vector<SharedDescriptor> TakeUnsynced();

 private:
  void NoteUnsynced(const SharedDescriptor& file);

  std::string path_;
  AuditRotation rotation_;
  SharedDescriptor file_ = std::make_shared<FileDescriptor>();
  SharedDescriptor folder_ = std::make_shared<FileDescriptor>();
  std::vector<SharedDescriptor> unsynced_;
  bool is_regular_ = false;  // A pipe or device cannot be synced.
  bool is_torn_ = false;
  std::uint64_t size_ = 0;
  WallTime written_at_{};
};

}  // namespace holdfast::observe
