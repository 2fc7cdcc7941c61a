// Runs WaitingRequests and KeptPools on the thread of a client::Runner, and carries out the calls
// that they ask for.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "agent/limiter/kept_pools.h"
#include "agent/limiter/service_calls.h"
#include "agent/limiter/waiting_requests.h"
#include "client/library/runner.h"
#include "common/base/log_throttle.h"

namespace holdfast::agent {

class Dispatcher final : public client::Machine {
 public:
  struct Options {
    std::string name_space;
    WaitingRequests::Options waiting;
    std::vector<std::string> required_pools;
    bool expects_service = false;  // See AgentOptions.
  };
  // What other threads may know about the dispatcher.
  struct Snapshot {
    CentralTakes::Counts takes;
    WaitingRequests::Counts waits;
    std::size_t waiting_take_lines = 0;
    std::optional<std::string> unready_pool;
  };

  // `leases` is null for an agent without a region, and otherwise runs on `lease_runner`, which may
  // be `runner`. Their threads must end before this object and the other arguments do.
  Dispatcher(client::Runner& runner, client::Runner& lease_runner, PoolRouter& router,
             MemoryLimits& memory, client::QuotaLeases* leases, Options options);

  // Any thread may call the methods up to snapshot().
  //
  // Takes over a request that has been routed.
  void Submit(LimitRequest request);
  void KeepPools(std::vector<std::string> pools);
  void SetRenewalsFailing(bool failing);
  // These call the service, and the cluster that has the leased pools. Both report on the thread of
  // `runner`.
  ServiceCaller caller();
  ServiceCaller lease_caller(Duration timeout);
  // Completes all requests before it returns, and later ones within Submit(). The runner's thread
  // must not call it.
  void Stop();
  Snapshot snapshot() const;

  void Advance(BootTime now, std::vector<client::Outgoing>& out) override;
  BootTime NextWake() const override;
  void OnReply(client::AttemptId attempt, const client::Reply& reply, BootTime now) override;
  void OnFailure(client::AttemptId attempt, const client::Failure& failure, BootTime now) override;
  bool Done() const override { return false; }

 private:
  struct SentTake {
    CentralTakes::Command command;
    std::size_t endpoint = 0;
  };

  // Runs `task` on the runner's thread, outside of any machine, and then calls Advance().
  void Post(std::function<void(BootTime now)> task);
  void AcceptSubmitted(BootTime now);
  void Send(SentTake take, std::vector<client::Outgoing>& out);
  void LogOutage(BootTime now);
  void RunMaintenance(BootTime now);
  void StartListing();
  KeptPools::Resolve Resolver(BootTime now);
  void ApplyKept(const KeptPools::Output& output, BootTime now);
  void StartLookup(const std::string& name);
  void RequestLeases(std::vector<WaitingRequests::LeaseRequest> requests);
  void OnLeaseSettled(const std::string& pool, BootTime now);

  client::Runner& runner_;
  client::Runner& lease_runner_;
  PoolRouter& router_;
  MemoryLimits& memory_;
  client::QuotaLeases* const leases_;
  const std::string name_space_;

  // These belong to the runner's thread.
  WaitingRequests waiting_;
  KeptPools kept_;
  bool renewals_failing_ = false;
  std::map<client::AttemptId, SentTake> sent_;
  std::optional<BootTime> outage_since_;
  CentralTakes::Counts counts_before_outage_;
  bool expects_service_;
  BootTime next_listing_at_{};  // It is BootTime::max() during a listing.
  log::Throttle listing_warnings_;
  BootTime next_maintenance_at_{};
  BootTime next_shadow_lookups_at_{};
  log::Throttle lookup_warnings_;
  log::Throttle take_warnings_;

  mutable std::mutex mutex_;  // Guards the remaining members.
  std::vector<LimitRequest> submitted_;
  bool is_stopped_ = false;
  Snapshot snapshot_;
};

}  // namespace holdfast::agent
