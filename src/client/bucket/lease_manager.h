// Keeps an agent's leases on its pools: says what to send and when, and takes what comes back, in
// any order, again, late or never. No I/O, and one thread; only its buckets are for all.
//
//   keeper.Begin(start, now);                       the number of this start, from the agent's file
//   if (auto renew = keeper.Poll(now)) Send(*renew)     at each NextWake()
//   keeper.Take(answer, now);                       answers and pushed offers
//   if (keeper.over()) keeper.Begin(next_start, now);
//   Send(keeper.End(now));
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "client/bucket/bucket.h"
#include "client/bucket/demand_tracker.h"
#include "client/bucket/lease_validity.h"
#include "client/bucket/messages.h"
#include "common/base/time.h"

namespace holdfast::bucket {

struct KeeperOptions {
  // How much longer than the leases a reserve may be spent. The coordinator counts with the same.
  Duration reserve_longer = Seconds(60);
  std::uint64_t seed = 0;  // of the jitter: another one for each agent
};

class Keeper {
 public:
  explicit Keeper(KeeperOptions options) : options_(options), random_(options.seed) {}

  // A new start, with a higher number than any before: leases are asked for anew. Of what an older
  // start in this process had only the reserves stay.
  void Begin(std::uint64_t start, BootTime now);
  // The coordinator has said that this start is over, or has responded only after its leases ran
  // out. Nothing is sent until another one begins.
  bool over() const { return state_ == State::kOver; }

  // The bucket of a pool, which lives as long as the keeper. A new one gets a lease when it is
  // first asked for tokens. Not for a pool that has a bucket of the program.
  Bucket& Add(const std::string& pool);
  // The same with a bucket that the program had already. Null if the pool has one in use.
  AnyBucket* Adopt(const std::string& pool, std::shared_ptr<ForeignBucket> bucket, BootTime now);
  // Null if the keeper has not heard of the pool.
  AnyBucket* Find(std::string_view pool);
  // The offer in use. Its epoch is 0 if this start had none yet; nothing if the pool is unknown.
  const Offer* Applied(std::string_view pool) const;

  // The renewal to send now, if any. It is repeated, unchanged, until it is answered.
  std::optional<Renew> Poll(BootTime now);
  BootTime NextWake() const;

  void Take(const Answer& answer, BootTime now);
  void Take(const Offers& offers, BootTime now);
  // The coordinator has an offer for this agent, which comes with the next answer: so ask soon.
  void Nudge() { waited_for_ = true; }

  // From here on nothing is admitted. The farewell may be sent more than once.
  Farewell End(BootTime now);

  const Validity& validity() const { return validity_; }

 private:
  enum class State { kNotBegun, kServing, kOver, kEnded };
  struct Lease {
    explicit Lease(const Validity& validity);
    std::unique_ptr<AnyBucket> bucket;
    Bucket* own = nullptr;  // the same, unless it is one of the program
    bool in_use = false;    // somebody may have it
    Offer applied;          // epoch 0: none in this start
    MilliTokens cut = 0;
    bool owes_receipt = false;
    DemandWatch demand;
    bool asked_for = false;  // the coordinator knows that this agent wants it
  };

  Lease& LeaseOf(const std::string& pool);
  void Look(BootTime now);
  Renew NextRenewal();
  bool MayBeForgotten(BootTime now) const;
  void Renewed(Duration valid_for, BootTime now);
  void Apply(const std::vector<Offer>& offers, BootTime now);
  void DropUnconfirmedReserves(BootTime now);
  void SendNextAt(BootTime time);
  // When to renew before it is time; never, if nobody is in a hurry.
  BootTime SendEarlyAt() const;
  // Up to a tenth less, so that agents do not stay in step.
  Duration Jittered(Duration duration);

  KeeperOptions options_;
  std::uint64_t random_;
  Validity validity_;
  std::map<std::string, Lease, std::less<>> leases_;

  State state_ = State::kNotBegun;
  std::uint64_t start_ = 0;
  std::uint64_t seq_ = 0;
  std::optional<Renew> unanswered_;
  BootTime first_sent_{};  // of the latest renewal
  BootTime next_send_{};
  Duration valid_for_ = Seconds(10);  // as answered last
  BootTime looked_{};
  bool urgent_ = false;        // the demand does not fit the leases
  bool waited_for_ = false;    // an offer waits, or its receipt is waited for
  bool expects_size_ = false;  // the answer comes too soon for a lease that it asks for
};

}  // namespace holdfast::bucket
