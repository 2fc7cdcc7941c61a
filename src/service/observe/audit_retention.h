// Compresses the rotated files of the audit log, and deletes the oldest ones beyond the limits.
//
// The time in a file's name comes from the wall clock, which may have been wrong then or be wrong
// now. So neither the age nor the order of the files depends on it. A file ages only while a server
// runs, by the boot clock, and a hidden file keeps the ages and the order across restarts.
#pragma once

#include <filesystem>
#include <stop_token>
#include <string>
#include <vector>

#include "common/base/clock.h"
#include "holdfast/result.h"
#include "service/observe/audit_files.h"

namespace holdfast::observe {

// Not thread-safe.
class AuditRetention {
 public:
  // Reads the stored ages. It must be created before this process rotates a file.
  AuditRetention(Clock& clock, const std::string& path, const AuditRotation& rotation);
  // Stores the ages.
  ~AuditRetention();
  AuditRetention(const AuditRetention&) = delete;
  AuditRetention& operator=(const AuditRetention&) = delete;

  // Finds the newly rotated files, removes those beyond the limits, and compresses the others.
  Status Tidy(const std::stop_token& stop = {});

 private:
  struct RotatedFile {
    WallTime name{};        // The time in its name, which only identifies it.
    BootTime rotated_at{};  // This is before the boot if the file is from an earlier one.
    std::filesystem::path path;
  };

  // Brings `files_` up to date with the folder.
  Status Scan();
  void LoadAges();
  void EstimateAges();
  Status SaveAges();

  Clock& clock_;
  const std::filesystem::path ages_path_;
  const std::filesystem::path path_;
  const AuditRotation rotation_;
  std::vector<RotatedFile> files_;  // The oldest is first.
  BootTime next_save_{};
};

}  // namespace holdfast::observe
