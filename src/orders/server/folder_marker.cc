// The marker file of a data directory.
#include "orders/server/folder_marker.h"

#include <filesystem>

#include <fmt/core.h>

#include "common/storage/posix_file_system.h"

namespace holdfast::orders {
namespace {

constexpr std::string_view kMarkerPrefix = "ORDERS-";
constexpr const char* kBackupMarker = "ORDERS-backup";

std::string GetMarkerName(const std::string& marker) {
  return marker.substr(0, marker.find(' '));
}

Result<std::string> DescribeMarker(const std::string& folder, const std::string& name) {
  const Result<storage::FileIdentity> identity =
      storage::PosixFileSystem().Identity(folder + '/' + name);
  if (!identity.ok()) {
    return identity.error();
  }
  return fmt::format("{} {} {}", name, identity->inode, identity->birth_time_ns);
}

Status CreateEmptyFile(const std::string& folder, const std::string& name) {
  storage::PosixFileSystem files;
  const auto file = files.Create(folder + '/' + name);
  return file.ok() ? files.SyncDirectory(folder) : file.error();
}

}  // namespace

Status MarkAsBackup(const std::string& folder) {
  return CreateEmptyFile(folder, kBackupMarker);
}

Result<std::string> CreateMarker(const std::string& folder, std::uint64_t random) {
  const std::string name = fmt::format("{}{:016x}", kMarkerPrefix, random);
  const Status synced = CreateEmptyFile(folder, name);
  return synced.ok() ? DescribeMarker(folder, name) : synced.error();
}

bool IsCopy(const std::string& folder, const std::string& marker) {
  if (DescribeMarker(folder, kBackupMarker).ok()) {
    return true;
  }
  const Result<std::string> found = DescribeMarker(folder, GetMarkerName(marker));
  return !marker.empty() && (!found.ok() || *found != marker);
}

void RemoveOtherMarkers(const std::string& folder, const std::string& marker) {
  // A marker that cannot be removed does no harm, because no seal describes it.
  std::error_code ignored;
  for (const auto& file : std::filesystem::directory_iterator(folder, ignored)) {
    const std::string name = file.path().filename();
    if (name.starts_with(kMarkerPrefix) && name != GetMarkerName(marker)) {
      std::filesystem::remove(file.path(), ignored);
    }
  }
}

}  // namespace holdfast::orders
