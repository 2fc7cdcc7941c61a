// Finds out, from memory, which mode decides each price of a request. It keeps the directory of
// pools and the set of leased pools consistent with each other. It has no I/O, and is thread-safe.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "agent/limiter/limit_request.h"
#include "agent/limiter/memory_limits.h"
#include "agent/limiter/pool_directory.h"

namespace holdfast::agent {

class PoolRouter {
 public:
  // `leases` is null for an agent without a region. It and `memory` must outlive the router.
  // `on_change` is called, with a lock held, when the result of KnownPools() changes.
  PoolRouter(const MemoryLimits& memory, client::QuotaLeases* leases,
             const std::vector<KnownPool>& known, std::function<void()> on_change);

  // Sets the request's `routes` and `leased`. An error concerns the whole request.
  Status Route(LimitRequest& request, BootTime now);
  // Like Route(), for one name. If the pool is leased, it will never become idle.
  PriceRoute Keep(const std::string& name, BootTime now);
  // Undoes Keep(). The pool keeps its lease until it is idle. Only the thread that renews the
  // leases may call this, and a Route() at the same time may not find the pool.
  void StopKeeping(const std::string& name);

  void OnLookup(const std::string& name, const PoolLookup& lookup, BootTime now);
  void OnListing(const PoolListing& listing);
  void OnLeasedPoolCreated(const std::string& name, BootTime now);
  // Records the definitions that the service has reported in its response to these lines.
  void OnTakeResponse(const std::vector<core::TakeLine>& lines,
                      const std::map<std::string, core::LimitSpec>& definitions, BootTime now);
  // Reports that a pool no longer exists in the mode that the agent knew. The name may exist in
  // another mode, unless it has just been looked up.
  void OnPoolGone(const std::string& name, bool has_looked_up, BootTime now);

  // Records which leased pools are in shadow mode. Returns those among them that have no lease,
  // because no offer will tell the agent when they leave shadow mode.
  std::vector<std::string> SaveShadowFlags(BootTime now);

  std::vector<KnownPool> KnownPools() const;

 private:
  std::shared_ptr<client::LeasedPool> RouteName(const std::string& name, bool has_looked_up,
                                                BootTime now, PriceRoute& route);
  Status RoutePrice(const limits::Price& price, LimitRequest& request, BootTime now,
                    PriceRoute& route);
  core::LimitSpec SpecOfOnDemandPool(const limits::Price& price, BootTime now) const;
  std::shared_ptr<client::LeasedPool> AddLeased(const std::string& name, bool shadow, BootTime now);
  void NotifyIf(bool has_changed) const;

  const MemoryLimits& memory_;
  client::QuotaLeases* const leases_;
  const std::function<void()> on_change_;
  // It is held from adding a leased pool until the pool has its shadow flag.
  std::mutex adding_mutex_;
  // It is never held during a call to `leases_`.
  mutable std::mutex mutex_;
  PoolDirectory directory_;
};

}  // namespace holdfast::agent
