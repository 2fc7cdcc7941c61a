// Finds what would stop a machine that nobody looks after: its disk, its certificates and its
// backups. It reads only files, so a supervisor can also use it while its node is down.
#pragma once

#include <cstdint>
#include <vector>

#include "common/base/clock.h"
#include "service/observe/telemetry.h"
#include "service/server/config.h"
#include "service/server/disk_space.h"

namespace holdfast::server {

class MachineMonitor {
 public:
  // The arguments must outlive the object.
  MachineMonitor(const Config& config, Clock& clock)
      : config_(config), clock_(clock), started_at_(clock.Now()) {}

  // Call it every few seconds. `audit_dropped` is the total since the start.
  observe::MachineHealth Check(std::uint64_t audit_dropped);

 private:
  using Alarms = std::vector<journal::etcd::MachineAlarm>;

  void CheckDisk(const DiskSpace& disk, Alarms& alarms);
  void CheckCertificates(Alarms& alarms);
  void CheckBackups(Alarms& alarms);

  const Config& config_;
  Clock& clock_;
  const BootTime started_at_;
  DiskForecast forecast_;
  std::uint64_t audit_dropped_ = 0;
  BootTime audit_alarm_until_{};
};

}  // namespace holdfast::server
