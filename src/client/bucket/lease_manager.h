// The agent's side of the quota protocol. It decides when to renew the agent's leases, applies the
// service's offers to the buckets, and acknowledges them in the next renewal. Responses may arrive
// late, twice, out of order or never. The service's side is
// service/core/quota/acknowledge_offer.cc.
//
// The class does no I/O and belongs to one thread. Only its buckets are thread-safe.
//
//   manager.BeginIncarnation(start, now);                  // `start` rises with each incarnation
//   if (auto request = manager.Poll(now)) Send(*request);  // at each NextWake()
//   manager.OnResponse(response, now);
//   if (manager.expired()) manager.BeginIncarnation(next_start, now);
//   Send(manager.Leave(now));
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "client/bucket/bucket.h"
#include "client/bucket/demand_tracker.h"
#include "client/bucket/lease_validity.h"
#include "client/bucket/messages.h"
#include "common/base/time.h"

namespace holdfast::bucket {

// How long an agent keeps a pool.
enum class Pin {
  kUntilIdle,  // The pool is returned and forgotten once it is idle (Q15).
  kForever,
};

struct LeaseManagerOptions {
  // How long a reserve outlasts the leases. It must match the service's value.
  Duration reserve_longer = Seconds(60);
  // A pool that is not pinned is returned after this time without a request.
  Duration idle_after = Seconds(600);
  std::uint64_t seed = 0;  // Seeds the jitter. Each agent should use its own.
};

class LeaseManager {
 public:
  // A request for a first lease stays urgent for about this long.
  static constexpr Duration kUrgentFor = Seconds(2);

  explicit LeaseManager(LeaseManagerOptions options) : options_(options), random_(options.seed) {}

  // Begins an incarnation, whose number `start` must be higher than all before. All leases are
  // requested again. Only the reserves carry over from an older incarnation in this process.
  void BeginIncarnation(std::uint64_t start, BootTime now);
  // Returns whether this incarnation has ended: the service said so, or responded only after the
  // leases had expired. Nothing is sent until the next incarnation begins.
  bool expired() const { return state_ == State::kExpired; }

  // Returns the built-in bucket of a pool, which lives as long as the manager. A new bucket gets a
  // lease after tokens are first requested from it. The pool must not have been passed to Adopt().
  Bucket& Add(const std::string& pool);
  // Like Add(), but the bucket may be an adopted one, and it stays valid after its pool has been
  // forgotten.
  std::shared_ptr<AnyBucket> Share(const std::string& pool, Pin pin);
  // Like Add(), but uses a bucket of the application. Returns null if the pool already has a bucket
  // in use.
  AnyBucket* Adopt(const std::string& pool, std::shared_ptr<ForeignBucket> bucket, BootTime now);
  // Returns the pool's bucket, or null if the pool is unknown.
  AnyBucket* Find(std::string_view pool);
  // Returns the offer in use, or null if the pool is unknown. Its epoch is 0 if this incarnation
  // has had no offer yet.
  const Offer* FindAppliedOffer(std::string_view pool) const;

  // Treats the pool as idle from now on, even if it was pinned. Share() and Add() undo that.
  void Abandon(std::string_view pool);
  // Sets the shadow mode of a pool that has no lease.
  void AssumeShadow(std::string_view pool, bool shadow, BootTime now);

  // Renews early until the pool has a burst that covers `cost` (Q13). Only a pool's first request
  // is exempt from the limit on early renewals. Unknown pools are ignored.
  void RequestLease(std::string_view pool, MilliTokens cost, BootTime now);
  // Makes a renewal that has had no response due now. Call it only when no attempt is in flight,
  // and there is a reason to expect that the next one succeeds.
  void RepeatRenewalNow(BootTime now);
  // Returns whether a RequestLease() is still open. It also ends when the service reports the pool
  // as unavailable, and after kUrgentFor.
  bool IsUrgent(std::string_view pool) const { return urgent_.contains(pool); }

  // Returns the renewal to send now, if one is due. The same renewal is returned again until its
  // response arrives.
  std::optional<RenewRequest> Poll(BootTime now);
  // Returns when to call Poll() next.
  BootTime NextWake() const;

  // Extends the leases and applies the offers in a response. Stale responses are ignored. Returns
  // the idle pools that are now forgotten.
  std::vector<std::string> OnResponse(const RenewResponse& response, BootTime now);
  // Applies offers that arrive outside of a response. They do not extend the leases.
  void OnOffers(const Offers& offers, BootTime now);
  // Schedules an early renewal. Call it when the service signals that an offer is pending.
  void RenewSoon() { offer_in_flight_ = true; }

  // Stops admitting requests and returns the leave request, which may be sent more than once.
  LeaveRequest Leave(BootTime now);

  const LeaseValidity& validity() const { return validity_; }

 private:
  enum class State { kNotStarted, kServing, kExpired, kLeft };
  struct Lease {
    explicit Lease(const LeaseValidity& validity);
    std::shared_ptr<AnyBucket> bucket;
    Bucket* built_in = nullptr;  // Equals `bucket`, or is null for an application's bucket.
    bool in_use = false;         // A caller may hold a pointer to the bucket.
    bool pinned = false;
    bool abandoned = false;
    bool requested = false;  // RequestLease() was called, so a lease is wanted even without demand.
    bool refilling = false;  // At the last sample, the bucket was still gaining tokens.
    Offer applied;           // Its epoch is 0 before this incarnation's first offer.
    // The tokens that did not fit when `applied` was applied.
    MilliTokens cut = 0;
    bool acknowledgement_due = false;
    DemandTracker demand;
    bool demand_reported = false;  // The demand for this pool has been reported.
  };

  // An open call of RequestLease().
  struct UrgentRequest {
    MilliTokens cost = 0;
    BootTime until{};
    bool first = false;  // No lease was requested for this pool before.
  };

  static bool Covers(const Lease& lease, MilliTokens cost);
  bool HasFirstRequest() const;
  bool IsIdle(const Lease& lease) const;
  std::vector<std::string> ForgetReturnedPools(std::vector<std::string> returned, BootTime now);
  void SettleUrgentRequests(const RenewResponse& response, BootTime now);
  void ApplyOffersOfForgottenPools(const std::vector<Offer>& offers, BootTime now);
  Lease& FindOrCreateLease(const std::string& pool);
  void SampleDemand(BootTime now);
  RenewRequest MakeRenewal();
  bool MayBeForgotten(BootTime now) const;
  void OnRenewed(Duration valid_for, BootTime now);
  void ApplyOffers(const std::vector<Offer>& offers, BootTime now);
  void DropUnconfirmedReserves(BootTime now);
  void SendNextAt(BootTime time);
  // Returns the time of an early renewal, or BootTime::max() if none is needed.
  BootTime SendEarlyAt() const;
  // Shortens a duration by up to 10 %, so that agents do not renew in step.
  Duration Jittered(Duration duration);

  LeaseManagerOptions options_;
  std::uint64_t random_;
  LeaseValidity validity_;
  std::map<std::string, Lease, std::less<>> leases_;

  State state_ = State::kNotStarted;
  std::uint64_t start_ = 0;
  std::uint64_t seq_ = 0;
  std::optional<RenewRequest> pending_renewal_;
  BootTime first_sent_{};  // When the latest renewal was first sent.
  BootTime next_send_{};
  Duration valid_for_ = Seconds(10);  // The lease duration in the last response.
  BootTime sampled_at_{};
  BootTime next_sample_{};
  Urgency urgency_ = Urgency::kNone;  // The highest among the pools since the last renewal.
  BootTime surge_limit_until_{};      // Until when no renewal may be sent for Urgency::kNow.
  bool offer_in_flight_ = false;      // An offer or its acknowledgement is waiting to be delivered.
  // The pending renewal requests a new lease. Its response will be too early to contain the offer.
  bool expects_first_offer_ = false;
  // Until when the early renewals for offers have used up their rate limit.
  BootTime offer_limit_until_{};
  std::map<std::string, UrgentRequest, std::less<>> urgent_;
  BootTime urgent_at_ = BootTime::max();  // When to renew regardless of any rate limit.
  Duration urgent_interval_{};
  BootTime poll_until_{};  // Until when to poll for offers although no request is urgent.
  // The highest epoch that a forgotten pool of this incarnation had.
  std::uint64_t forgotten_epoch_ = 0;
};

}  // namespace holdfast::bucket
