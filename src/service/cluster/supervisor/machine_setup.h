// The checked configuration of one machine, and the state that its supervisor's threads share.
#pragma once

#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/time.h"
#include "common/tls/tls_files.h"
#include "service/cluster/discovery.h"
#include "service/cluster/etcd_command.h"
#include "service/cluster/observation.h"
#include "service/cluster/startup.h"
#include "service/server/config.h"

namespace holdfast::cluster {

struct MachineSetup {
  server::Config config;
  Machines configured;
  EtcdSettings etcd;
  std::string config_path = {};  // It is set only in a supervisor.

  const Machine& self() const { return etcd.self; }
  // Returns the region that this machine reports, and that it expects in the reports of others.
  std::string region() const { return config.global_follow_voters ? config.global_region : ""; }
  tls::TlsFiles node_files() const { return {config.node_cert, config.node_key, config.node_ca}; }
};

// Removes what other machines would act on from a report that may no longer be true.
inline void WithdrawClaims(Report& report) {
  report.is_empty = false;
  report.has_quorum = false;
  report.view.reset();
}

// Thread-safe.
class SharedState {
 public:
  // An older report comes from a reconciler that is stuck, so it no longer claims a quorum.
  static constexpr Duration kReportLife = Seconds(10);

  void Publish(Report report, BootTime now) {
    const std::lock_guard lock(mutex_);
    report_ = std::move(report);
    published_at_ = now;
  }

  Report report(BootTime now) const {
    const std::lock_guard lock(mutex_);
    Report copy = report_;
    copy.stopping = stopping_;
    copy.callers = callers_.List(now);
    if (now - published_at_ > kReportLife) {
      WithdrawClaims(copy);
    }
    return copy;
  }

  void SetStopping(Stopping stopping) {
    const std::lock_guard lock(mutex_);
    stopping_ = stopping;
  }

  void AddCaller(const Machine& caller, BootTime now) {
    const std::lock_guard lock(mutex_);
    callers_.Add(caller, now);
  }

  // The reconciler chooses the invitations, and the control server trusts them.
  void SetInvitations(std::vector<std::string> invitations) {
    const std::lock_guard lock(mutex_);
    invitations_ = std::move(invitations);
  }

  std::vector<std::string> invitations() const {
    const std::lock_guard lock(mutex_);
    return invitations_;
  }

  void GrantPermit(std::string volumes, BootTime now) {
    const std::lock_guard lock(mutex_);
    permit_volumes_ = std::move(volumes);
    permit_granted_at_ = now;
  }

  void RevokePermit() {
    const std::lock_guard lock(mutex_);
    permit_granted_at_.reset();
  }

  // Returns the volumes of the permit, if there is one.
  std::optional<std::string> FindPermit(BootTime now) const {
    const std::lock_guard lock(mutex_);
    return permit_granted_at_.has_value() && now - *permit_granted_at_ < kPermitLife
               ? std::optional(permit_volumes_)
               : std::nullopt;
  }

 private:
  mutable std::mutex mutex_;
  Report report_;
  BootTime published_at_{};
  Stopping stopping_ = Stopping::kNo;
  RecentCallers callers_;
  std::vector<std::string> invitations_;
  std::optional<BootTime> permit_granted_at_;
  std::string permit_volumes_;
};

}  // namespace holdfast::cluster
