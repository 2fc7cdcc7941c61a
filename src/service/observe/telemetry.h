// What the server counts over applied batches, whichever front the commands came by: how leases,
// waits and sessions began and ended, which resources are busy, and grants whose ttl is too short
// to survive ordinary trouble.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/histogram.h"
#include "common/base/log_throttle.h"
#include "common/base/time.h"
#include "service/core/event.h"
#include "service/core/outcome.h"
#include "service/engine/observer.h"
#include "service/engine/status.h"
#include "service/observe/central_usage.h"
#include "service/observe/hot_resources.h"
#include "service/observe/redis_refusals.h"
#include "service/observe/request_meter.h"
#include "service/observe/throttled_tenants.h"

namespace holdfast::observe {

struct TelemetryOptions {
  std::size_t hot_resources = HotResources::kPlacesMax;
  Duration recommended_ttl_min{};
  // Option and path of each certificate whose end is watched; an empty path: there is none.
  std::vector<std::pair<std::string, std::string>> certificates;
};

// By core::Cause.
using CauseCounts = std::array<std::uint64_t, static_cast<std::size_t>(core::Cause::kRevoking) + 1>;

struct TelemetryCounts {
  CauseCounts grants{};  // kAcquired, kHandedOver
  CauseCounts leases_ended{};
  CauseCounts waiters_left{};
  CauseCounts sessions_ended{};
  CauseCounts renewals_failed{};
  CauseCounts keepalives_failed{};
  std::uint64_t commands = 0;
  std::uint64_t waits = 0;
  std::uint64_t sessions_opened = 0;
  std::uint64_t revocations = 0;
  std::array<std::uint64_t, core::kLeaseResults>
      lease_writes{};  // By core::LeaseResult, from 1 on.
  std::uint64_t short_ttl_grants = 0;
  std::uint64_t shared_grants = 0;
  std::uint64_t shared_holds = 0;  // After the last batch.
  std::uint64_t keys_without_expiry = 0;
  HistogramData lease_overrun_seconds;
};

// The last check of the disk, the certificates and the backups.
struct MachineHealth {
  std::vector<journal::etcd::MachineAlarm> alarms;
  std::uint64_t disk_free_bytes = 0;
  std::uint64_t audit_dropped = 0;
};

class Telemetry : public engine::Observer {
 public:
  explicit Telemetry(const TelemetryOptions& options);

  void OnApplied(const core::Batch& batch, const core::Applied& applied) override;

  // Any thread.
  TelemetryCounts Counts() const;
  Duration recommended_ttl_min() const { return options_.recommended_ttl_min; }
  const TelemetryOptions& options() const { return options_; }
  const CentralUsage& central() const { return central_; }
  const ThrottledTenants& throttled() const { return throttled_; }
  RedisRefusals& redis_refusals() { return redis_refusals_; }
  const RedisRefusals& redis_refusals() const { return redis_refusals_; }
  void SetMachineHealth(MachineHealth health);
  // Returns nothing at an agent.
  std::optional<MachineHealth> machine_health() const;
  // Each front adds its meter, and removes it before that is destroyed.
  void AddMeter(const RequestMeter& meter);
  void RemoveMeter(const RequestMeter& meter);
  // Returns how long the fronts took to respond to commands.
  HistogramData CommandLatencies() const;
  // At most `limit` resources that `may_see`, busiest first.
  template <typename MaySee>
  HotResourcesView Hot(std::size_t limit, const MaySee& may_see) const {
    const std::lock_guard lock(hot_mutex_);
    return hot_.Top(limit, may_see);
  }

 private:
  using Counter = std::atomic<std::uint64_t>;
  using Causes = std::array<Counter, std::tuple_size_v<CauseCounts>>;
  static void Count(Causes& causes, core::Cause cause) {
    Histogram::Bump(causes[static_cast<std::size_t>(cause)], std::uint64_t{1});
  }
  void OnEvent(const core::Event& event);
  void OnOutcome(const core::Batch& batch, const core::Applied& applied,
                 const core::Outcome& outcome);
  void CountKeys(const core::Command& command, const core::Outcome& outcome);
  void CountHot(const core::Batch& batch, const core::Applied& applied);
  void OnGrant(const core::Batch& batch, const core::Applied& applied,
               const core::Granted& granted);
  void Warn(const core::Batch& batch, const core::Event& event, Duration ttl);

  const TelemetryOptions options_;

  // Only the driver writes.
  Causes grants_{};
  Causes leases_ended_{};
  Causes waiters_left_{};
  Causes sessions_ended_{};
  Causes renewals_failed_{};
  Causes keepalives_failed_{};
  Counter commands_{0};
  Counter waits_{0};
  Counter sessions_opened_{0};
  Counter revocations_{0};
  std::array<Counter, core::kLeaseResults> lease_writes_{};
  Counter short_ttl_grants_{0};
  Counter shared_grants_{0};
  Counter shared_holds_{0};
  Counter keys_without_expiry_{0};
  Histogram lease_overrun_;

  // Only the driver.
  std::uint64_t tokens_of_ = 0;                              // the batch that `tokens_` is of
  std::vector<std::pair<core::Token, std::size_t>> tokens_;  // grant events of a batch, rising
  Timestamp warned_at_{};
  bool warned_ = false;
  std::uint64_t unwarned_ = 0;  // short grants since the last warning

  // Taken once for each batch.
  mutable std::mutex hot_mutex_;
  HotResources hot_;

  CentralUsage central_;
  ThrottledTenants throttled_;
  RedisRefusals redis_refusals_;
  log::Throttle default_expiry_warnings_;

  mutable std::mutex health_mutex_;
  std::optional<MachineHealth> health_;

  mutable std::mutex meters_mutex_;
  std::vector<const RequestMeter*> meters_;
};

}  // namespace holdfast::observe
