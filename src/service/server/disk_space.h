// Decides when the audit log and backups must leave the disk to the journal, snapshots and etcd.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>

#include "common/base/time.h"

namespace holdfast::server {

struct DiskSpace {
  std::uint64_t free = 0;
  std::uint64_t total = 0;  // It is 0 if the disk cannot be measured.
  std::uint64_t reserve = 0;
};

// The reserve is `reserve_bytes`, or half of a small disk, plus room for two copies of the state,
// which a snapshot and a defragmentation need.
DiskSpace MeasureDisk(const std::string& data_dir, std::uint64_t reserve_bytes);

// Whether `bytes` may be written at `path`, which must exist. On another disk they always may.
// Disks are told apart by their sizes, because different devices can share their space, as in ZFS.
bool HasRoom(const DiskSpace& data, const std::string& path, std::uint64_t bytes = 0);

// Predicts when a disk will be full, from its last six hours.
class DiskForecast {
 public:
  void Record(const DiskSpace& space, BootTime now);
  // Returns nothing unless the disk is filling.
  std::optional<Duration> TimeLeft() const;
  // Whether the disk is close to its reserve, or is on course to be full within a day.
  bool IsLow() const;

 private:
  DiskSpace space_;
  BootTime now_{};
  std::deque<std::pair<BootTime, std::uint64_t>> samples_;  // The free bytes, once a minute.
};

}  // namespace holdfast::server
