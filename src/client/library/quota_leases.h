// Drives the keeper of an agent's leases over the client's transport: renews, starts anew when the
// service says that a start is over, and takes leave. The pools are for any thread.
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

// Why an agent will have nothing of a pool, if it knows.
enum class InVain { kNo, kNoPool, kNoRegion };

// What this agent has of a pool, and what it has answered.
struct LeasedPool {
  LeasedPool(std::size_t number_of_pool, bucket::AnyBucket& bucket_of_keeper)
      : number(number_of_pool), bucket(bucket_of_keeper) {}
  const std::size_t number;  // in the order in which they were first asked for, from 0
  bucket::AnyBucket& bucket;
  Tally tally;
  // The lease, to be shown; both 0 while there was none. Each may be newer than the other.
  std::atomic<MilliTokens> rate{0};
  std::atomic<MilliTokens> burst{0};
  std::atomic<InVain> in_vain{InVain::kNo};
};

class Leases final : public client::Machine {
 public:
  // Names that nobody has heard of take places too, so there is an end.
  static constexpr std::size_t kPoolsMax = 10'000;

  // `starts` has begun one. `shared` is that of the runner; it, `starts` and `listener` must live
  // as long as the runner has this machine.
  Leases(client::CallShared& shared, Starts& starts, Speaker speaker, LeaseListener& listener,
         BootTime now);

  // Any thread. A pool that was never asked for before gets a lease soon; it lives as long as this
  // does. kOverloaded if there are too many.
  Result<LeasedPool*> Find(std::string_view name);
  // The same for a new pool with a bucket of the program; kAlreadyExists if it is not new.
  Result<LeasedPool*> Adopt(const std::string& name, std::shared_ptr<bucket::ForeignBucket> bucket,
                            BootTime now);

  struct Renewals {
    std::uint64_t answered = 0;
    std::uint64_t lost = 0;  // the answer, or they were refused
  };
  Renewals renewals() const { return {renewals_answered_, renewals_lost_}; }
  const bucket::Validity& validity() const { return keeper_.validity(); }
  std::size_t pools() const;
  // Calls `look(name, pool)` for each pool, by name. It must not ask for another one.
  template <typename Look>
  void ForEachPool(const Look& look) const {
    const std::shared_lock lock(pools_mutex_);
    for (const auto& [name, pool] : pools_) {
      look(name, pool);
    }
  }

  // To hear of offers with.
  client::RawRequest ListenRequest() const { return EncodeListen(speaker_); }

  // The rest belongs to the thread of the client.

  // The service has something for this agent.
  void Nudge();

  // From here on nothing is admitted, and this is Done. What to tell the service.
  client::RawRequest End(BootTime now);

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
  LeasedPool* Keep(const std::string& name, bucket::AnyBucket& bucket);
  void BeginAnew(BootTime now);
  void ShowVain(const std::vector<std::string>& pools, InVain why);
  void ShowSize(const std::string& name, LeasedPool& pool) const;
  void Troubled(const Error& error);

  client::CallShared& shared_;
  Starts& starts_;
  const Speaker speaker_;
  LeaseListener& listener_;
  std::map<client::AttemptId, Sent> sent_;
  BootTime begun_at_{};  // this start
  BootTime begin_at_{};  // if the start is over: when to try to begin another one
  std::atomic<std::uint64_t> renewals_answered_{0};
  std::atomic<std::uint64_t> renewals_lost_{0};  // or refused
  std::string trouble_;               // that was told last; empty: the leases are renewed
  std::vector<std::string> in_vain_;  // pools of the last answer
  bool renewed_ = false;
  bool ended_ = false;

  // The client's thread, and whoever asks for a new pool: only for as long as that takes.
  mutable std::mutex keeper_mutex_;
  bucket::Keeper keeper_;

  mutable std::shared_mutex pools_mutex_;
  std::map<std::string, LeasedPool, std::less<>> pools_;
};

}  // namespace holdfast::client
