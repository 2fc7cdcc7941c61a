// Runs a bucket::LeaseManager over the client's transport. It sends renewals, begins a new
// incarnation when the service has ended the old one, and builds the leave request. Any thread may
// use the pools.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <shared_mutex>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/bucket/lease_manager.h"
#include "client/library/call.h"
#include "client/library/decision_counter.h"
#include "client/library/machine.h"
#include "client/library/quota_lease_hooks.h"
#include "client/library/quota_messages.h"

namespace holdfast::client {

// Whether the service has reported that the agent cannot lease a pool, and why.
enum class PoolAvailability { kAvailable, kUnknownPool, kUnknownRegion };

// How long an agent keeps a pool.
using Pin = bucket::Pin;

// The agent's bucket, lease and counters for one pool. It must not outlive its QuotaLeases.
struct LeasedPool {
  LeasedPool(std::size_t pool_number, std::shared_ptr<bucket::AnyBucket> pool_bucket)
      : number(pool_number), owned_bucket(std::move(pool_bucket)), bucket(*owned_bucket) {}
  // Pools are numbered from 0. A new pool takes the lowest number that is not in use.
  const std::size_t number;
  const std::shared_ptr<bucket::AnyBucket> owned_bucket;
  bucket::AnyBucket& bucket;
  // Set once the pool was returned as idle or passed to Forget(). The object is still safe to use,
  // but it gets no lease any more, so call Find() again.
  std::atomic<bool> forgotten{false};
  std::atomic<bool> pinned{false};  // Whether Pin::kForever was passed for this pool.
  DecisionCounter decisions;
  // The leased size. Both are 0 before the first lease, and they are not updated together. A
  // thread that loads a burst with acquire ordering also sees the bucket of that size.
  std::atomic<MilliTokens> rate{0};
  std::atomic<MilliTokens> burst{0};
  std::atomic<PoolAvailability> availability{PoolAvailability::kAvailable};
};

class QuotaLeases final : public client::Machine {
 public:
  // Limits the number of pools that are in use at one time.
  static constexpr std::size_t kPoolsMax = 10'000;

  // `incarnations` must have begun an incarnation, and `shared` belongs to the runner. These two
  // and `listener` must live as long as the runner holds this machine.
  QuotaLeases(client::CallShared& shared, IncarnationCounter& incarnations,
              QuotaAgentInfo agent_info, QuotaLeaseListener& listener, BootTime now);

  // Any thread may call the public methods up to ListenRequest().
  //
  // Returns the pool, and adds it if it is new. A new pool gets a lease soon after its first
  // request, or at once after RequestFirstLease(). A pool stays pinned once Pin::kForever was
  // passed. Fails with kOverloaded if there are too many pools.
  Result<std::shared_ptr<LeasedPool>> Find(std::string_view name, Pin pin);
  // Returns the pool, or null if it was never added or has been forgotten. It takes only a shared
  // lock.
  std::shared_ptr<LeasedPool> FindExisting(std::string_view name) const;
  // Like Find() with Pin::kForever, but uses a bucket of the application. Fails with kAlreadyExists
  // unless the pool is new.
  Result<std::shared_ptr<LeasedPool>> Adopt(const std::string& name,
                                            std::shared_ptr<bucket::ForeignBucket> bucket,
                                            BootTime now);
  // Removes a pool that does not exist at the service, even if it is pinned. A lease that it still
  // has is returned. The pool must not have been passed to Adopt().
  void Forget(std::string_view name);
  // Tells the bucket of an added pool whether the pool is in shadow mode, so that it need not wait
  // for an offer (Q12). The call is ignored while the pool has a lease, whose offer knows better.
  void AssumeShadow(std::string_view name, bool shadow, BootTime now);

  struct Renewals {
    std::uint64_t answered = 0;
    std::uint64_t failed = 0;  // The attempts that timed out or failed.
  };
  Renewals renewals() const { return {renewals_answered_, renewals_failed_}; }
  const bucket::LeaseValidity& validity() const { return manager_.validity(); }
  std::size_t pools() const;
  // Calls `visit(name, pool)` for each pool in name order. `visit` must not add or forget pools.
  template <typename Visitor>
  void ForEachPool(const Visitor& visit) const {
    const std::shared_lock lock(pools_mutex_);
    for (const auto& [name, pool] : pools_) {
      visit(name, *pool);
    }
  }

  // Returns the request that opens the stream of offer notifications.
  client::RawRequest ListenRequest() const { return EncodeListen(agent_info_); }

  // Only the client's background thread may call the remaining methods.
  //
  // Schedules an early renewal, because the service has a pending offer.
  void RenewSoon();

  // Reports demand for `cost` at once, and renews early until the pool has a lease whose
  // burst covers that cost (Q13). It also serves a request that was refused with kAboveBurst. A
  // cost of 0 asks for a lease without reporting demand. Calls for one pool share one request. Call
  // Runner::Touch() afterwards.
  //
  // `settled` runs exactly once, on the client's thread and with no lock held: when that lease has
  // been applied, when the service reports the pool as unavailable, when the agent leaves, or after
  // bucket::LeaseManager::kUrgentFor. It runs within this call if the pool already has such a lease
  // or was never added. It does not mean that the bucket has the tokens.
  void RequestFirstLease(const std::string& name, MilliTokens cost, std::function<void()> settled);

  // Stops admitting requests, makes Done() true, and returns the leave request to send.
  client::RawRequest Leave(BootTime now);

  void Advance(BootTime now, std::vector<client::Outgoing>& out) override;
  BootTime NextWake() const override;
  void OnReply(client::AttemptId attempt, const client::Reply& reply, BootTime now) override;
  void OnFailure(client::AttemptId attempt, const client::Failure& failure, BootTime now) override;
  bool Done() const override { return ended_; }

 private:
  struct Sent {
    std::uint64_t start = 0;
    std::uint64_t seq = 0;
    std::size_t endpoint = 0;
  };

  bool IsFull() const { return pools_.size() >= kPoolsMax; }
  std::shared_ptr<LeasedPool> AddPool(const std::string& name, Pin pin);
  void RemovePool(std::string_view name);
  void ApplyResponse(const bucket::RenewResponse& response, BootTime now);
  void SendRenewal(BootTime now, std::vector<client::Outgoing>& out);
  // Runs the callbacks of the pools whose first lease is no longer awaited. Requires no mutex.
  void NotifySettled();
  void BeginNextIncarnation(BootTime now);
  void SetAvailability(const std::vector<std::string>& pools, PoolAvailability availability);
  void PublishSize(const std::string& name, LeasedPool& pool) const;
  void ReportFailure(const Error& error);

  client::CallShared& shared_;
  IncarnationCounter& incarnations_;
  const QuotaAgentInfo agent_info_;
  QuotaLeaseListener& listener_;
  std::map<client::AttemptId, Sent> sent_;
  client::AdviceWindow advice_;  // It starts again after each response.
  BootTime begun_at_{};          // When this incarnation began.
  BootTime begin_at_{};          // After expiry, when to try to begin the next incarnation.
  std::atomic<std::uint64_t> renewals_answered_{0};
  std::atomic<std::uint64_t> renewals_failed_{0};
  std::string last_error_code_;  // The error code reported last, or empty while renewals succeed.
  std::vector<std::string> unavailable_pools_;  // The unavailable pools in the last response.
  // The callbacks of RequestFirstLease(), by pool.
  std::map<std::string, std::vector<std::function<void()>>> awaited_;
  bool renewed_ = false;
  bool ended_ = false;

  // Taken by the client's thread, and briefly by a thread that adds a pool.
  mutable std::mutex manager_mutex_;
  bucket::LeaseManager manager_;

  mutable std::shared_mutex pools_mutex_;
  std::map<std::string, std::shared_ptr<LeasedPool>, std::less<>> pools_;
  std::set<std::size_t> free_numbers_;  // The numbers of forgotten pools.
};

}  // namespace holdfast::client
