#include "service/server/machine_monitor.h"

#include <algorithm>
#include <set>

#include <fmt/core.h>
#include <sys/stat.h>

#include "common/base/text_file.h"
#include "common/base/time_text.h"
#include "common/tls/certificates.h"
#include "service/journal/layout.h"
#include "service/server/api_certificate.h"

namespace holdfast::server {
namespace {

std::vector<std::string> ReadCertificateFile(const std::string& path) {
  const Result<std::string> text = path.empty() ? std::string() : ReadTextFile(path);
  return tls::SplitCertificates(text.ok() ? *text : "");
}

WallTime EndOf(const std::string& certificate) {
  const Result<tls::Validity> validity = tls::ValidityOf(certificate);
  return validity.ok() ? validity->until : WallTime::max();
}

// A file of CAs may have old and unrelated ones. What counts is the one that has issued our own
// chain, or else the one that lasts longest.
WallTime EndOfAuthorities(const std::string& path, const std::vector<std::string>& chain) {
  std::set<std::pair<bool, WallTime>> ends;
  for (const std::string& authority : ReadCertificateFile(path)) {
    ends.emplace(!chain.empty() && tls::NamesAsIssuer(chain.back(), authority), EndOf(authority));
  }
  return ends.empty() ? WallTime::max() : ends.rbegin()->second;
}

}  // namespace

observe::MachineHealth MachineMonitor::Check(std::uint64_t audit_dropped) {
  const DiskSpace disk = MeasureDisk(config_.data_dir, config_.disk_reserve_bytes);
  Alarms alarms;
  CheckDisk(disk, alarms);
  CheckCertificates(alarms);
  CheckBackups(alarms);
  if (std::exchange(audit_dropped_, audit_dropped) != audit_dropped) {
    audit_alarm_until_ = clock_.Now() + Seconds(600);
  }
  if (clock_.Now() < audit_alarm_until_) {
    alarms.push_back({"AUDIT_DROPPED",
                      fmt::format("the audit log has dropped {} records", audit_dropped),
                      "check the free space and the speed of its disk"});
  }
  return {std::move(alarms), disk.free, audit_dropped};
}

void MachineMonitor::CheckDisk(const DiskSpace& disk, Alarms& alarms) {
  forecast_.Record(disk, clock_.Now());
  if (!forecast_.IsLow()) {
    return;
  }
  const std::optional<Duration> left = forecast_.TimeLeft();
  alarms.push_back(
      {"DISK_LOW",
       fmt::format(
           "the disk has {} MiB of space left, {}; the audit log and backups stop at {} MiB",
           disk.free >> 20U,
           left.has_value() ? "which lasts about " + DescribeRoughly(*left)
                            : "and has not been filling lately",
           disk.reserve >> 20U),
       "enlarge the disk or free space on it; audit_keep_bytes and backup.keep limit our files"});
}

void MachineMonitor::CheckCertificates(Alarms& alarms) {
  const WallTime now = clock_.Wall();
  const bool has_own_etcd = !config_.cluster_nodes.empty();
  const auto check = [&](const std::string& what, WallTime end, Duration notice,
                         const char* command) {
    if (end - now < notice) {
      alarms.push_back(
          {"CERTIFICATE_EXPIRING",
           fmt::format("{} {} at {}", what, end < now ? "has expired" : "expires",
                       FormatRfc3339Seconds(end)),
           has_own_etcd
               ? fmt::format("run `holdfast cluster {}`, or replace a file of your own", command)
               : "replace the file, which needs no restart"});
    }
  };
  const auto check_table = [&](const std::string& table, const std::string& cert,
                               const std::string& ca_key, const std::string& ca) {
    const std::vector<std::string> chain = ReadCertificateFile(cert);
    const WallTime ca_end = EndOfAuthorities(ca, chain);
    for (std::size_t i = 0; i < chain.size(); ++i) {
      Duration notice = config_.tls_warn_before;
      // A certificate with a short life is in trouble only once its renewal is overdue.
      if (const auto own = tls::ValidityOf(chain[i]);
          i == 0 && own.ok() && table == "tls" && RenewsItself(config_)) {
        notice = std::min(notice, (own->until - own->from - tls::kBackdating) / 4);
      }
      check((i == 0 ? "the certificate in " : "a CA in ") + table + ".cert", EndOf(chain[i]),
            notice, i == 0 && ca_end - now > notice ? "renew" : "replace-ca");
    }
    check("the CA in " + ca_key, ca_end, config_.tls_warn_before, "replace-ca");
  };
  check_table("tls", config_.tls_cert, "tls.client_ca", config_.tls_client_ca);
  check_table("node", config_.node_cert, "node.ca", config_.node_ca);
  check_table("global", config_.global_cert, "global.ca", config_.global_ca);
  if (!has_own_etcd) {
    check_table("etcd", config_.etcd_cert, "etcd.ca", config_.etcd_ca);
  }
}

void MachineMonitor::CheckBackups(Alarms& alarms) {
  // A backup takes time, and after a start the machine must first join its cluster.
  const Duration grace = std::clamp(config_.backup_interval, Seconds(10), Seconds(3600));
  if (config_.backup_dir.empty() || clock_.Now() - started_at_ < std::min(grace, Seconds(600))) {
    return;
  }
  // The monitor stays out of backup.dir, which may be a network volume that hangs.
  const auto is_overdue = [&](std::string_view marker) {
    struct stat info {};
    return stat(journal::PathIn(config_.data_dir, marker).c_str(), &info) != 0 ||
           clock_.Wall() - WallTime(Seconds(info.st_mtime)) > config_.backup_interval + grace;
  };
  if (is_overdue(journal::kBackedUpName)) {
    alarms.push_back({"BACKUP_OVERDUE", "a scheduled backup is overdue",
                      "check the free space and permissions of backup.dir; the log has the error"});
  } else if (!config_.backup_command.empty() && is_overdue(journal::kBackupCopiedName)) {
    alarms.push_back({"BACKUP_OVERDUE", "backup.command has not copied the newest backup",
                      "correct the command or its destination; the log has its output"});
  }
}

}  // namespace holdfast::server
