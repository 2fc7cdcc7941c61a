// Runs a bucket::LeaseManager over the client's transport. It sends renewals, begins a new
// incarnation when the service has ended the old one, and builds the leave request. Any thread may
// use the pools.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <shared_mutex>
#include <string>
#include <string_view>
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

// The agent's bucket, lease and counters for one pool.
struct LeasedPool {
  LeasedPool(std::size_t pool_number, bucket::AnyBucket& pool_bucket)
      : number(pool_number), bucket(pool_bucket) {}
  const std::size_t number;  // Pools are numbered from 0 in the order of their first use.
  bucket::AnyBucket& bucket;
  DecisionCounter decisions;
  // The leased size, for display only. Both are 0 before the first lease, and they are not updated
  // together.
  std::atomic<MilliTokens> rate{0};
  std::atomic<MilliTokens> burst{0};
  std::atomic<PoolAvailability> availability{PoolAvailability::kAvailable};
};

class QuotaLeases final : public client::Machine {
 public:
  // Limits the number of pools, since names of unknown pools use memory too.
  static constexpr std::size_t kPoolsMax = 10'000;

  // `incarnations` must have begun an incarnation, and `shared` belongs to the runner. These two
  // and `listener` must live as long as the runner holds this machine.
  QuotaLeases(client::CallShared& shared, IncarnationCounter& incarnations,
              QuotaAgentInfo agent_info, QuotaLeaseListener& listener, BootTime now);

  // Returns the pool, which lives as long as this object. A new pool gets a lease soon after its
  // first use. Fails with kOverloaded if there are too many pools. Any thread may call it.
  Result<LeasedPool*> Find(std::string_view name);
  // Like Find(), but uses a bucket of the application. Fails with kAlreadyExists unless the pool is
  // new.
  Result<LeasedPool*> Adopt(const std::string& name, std::shared_ptr<bucket::ForeignBucket> bucket,
                            BootTime now);

  struct Renewals {
    std::uint64_t answered = 0;
    std::uint64_t failed = 0;  // The attempts that timed out or failed.
  };
  Renewals renewals() const { return {renewals_answered_, renewals_failed_}; }
  const bucket::LeaseValidity& validity() const { return manager_.validity(); }
  std::size_t pools() const;
  // Calls `visit(name, pool)` for each pool in name order. `visit` must not call Find() or Adopt().
  template <typename Visitor>
  void ForEachPool(const Visitor& visit) const {
    const std::shared_lock lock(pools_mutex_);
    for (const auto& [name, pool] : pools_) {
      visit(name, pool);
    }
  }

  // Returns the request that opens the stream of offer notifications.
  client::RawRequest ListenRequest() const { return EncodeListen(agent_info_); }

  // Only the client's background thread may call the remaining methods.
  //
  // Schedules an early renewal, because the service has a pending offer.
  void RenewSoon();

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
  LeasedPool* AddPool(const std::string& name, bucket::AnyBucket& bucket);
  void BeginNextIncarnation(BootTime now);
  void SetAvailability(const std::vector<std::string>& pools, PoolAvailability availability);
  void PublishSize(const std::string& name, LeasedPool& pool) const;
  void ReportFailure(const Error& error);

  client::CallShared& shared_;
  IncarnationCounter& incarnations_;
  const QuotaAgentInfo agent_info_;
  QuotaLeaseListener& listener_;
  std::map<client::AttemptId, Sent> sent_;
  BootTime begun_at_{};  // When this incarnation began.
  BootTime begin_at_{};  // After expiry, when to try to begin the next incarnation.
  std::atomic<std::uint64_t> renewals_answered_{0};
  std::atomic<std::uint64_t> renewals_failed_{0};
  std::string last_error_code_;  // The error code reported last, or empty while renewals succeed.
  std::vector<std::string> unavailable_pools_;  // The unavailable pools in the last response.
  bool renewed_ = false;
  bool ended_ = false;

  // Taken by the client's thread, and briefly by a thread that adds a pool.
  mutable std::mutex manager_mutex_;
  bucket::LeaseManager manager_;

  mutable std::shared_mutex pools_mutex_;
  std::map<std::string, LeasedPool, std::less<>> pools_;
};

}  // namespace holdfast::client
