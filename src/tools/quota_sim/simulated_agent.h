// An agent in the quota simulator. It runs the real LeaseManager and Bucket, and
// generates the requests that take tokens from them. All times in its interface are true time.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/bucket/lease_manager.h"
#include "common/base/quota_size.h"
#include "common/base/time.h"
#include "service/quota/coordinator.h"
#include "service/quota/fair_share.h"
#include "tools/quota_sim/drifting_clock.h"

namespace holdfast::quota_sim {

// Totals since the simulation began, in thousandths of a token.
struct Counts {
  MilliTokens asked = 0;
  // What the bucket paid for. Shadow mode would also let the rest through.
  MilliTokens admitted = 0;
  // The part of `admitted` that the reserve paid for.
  MilliTokens from_reserve = 0;
  MilliTokens refused() const { return asked - admitted; }
};

class SimulatedAgent {
 public:
  // `clock_error` is in millionths; see DriftingClock.
  SimulatedAgent(std::string name, std::int32_t clock_error,
                 const bucket::LeaseManagerOptions& options, BootTime true_time);

  const std::string& name() const { return name_; }
  const Counts& counts() const { return counts_; }

  // From now on, requests of the given cost arrive evenly at `per_second` tokens per second.
  void SetLoad(MilliTokens per_second, MilliTokens cost);
  // Adds one request that is retried, after the advised delay, until it is admitted.
  void AddRetriedRequest(MilliTokens cost) { pending_cost_ = cost; }
  bool has_pending_request() const { return pending_cost_ > 0; }
  // Asks for a lease at once, as the agent does for a request that waits (Q13).
  void RequestLease(MilliTokens cost, BootTime true_time);
  void Charge(MilliTokens cost, BootTime true_time);
  // Returns how much of its charges the bucket has paid since the last call.
  MilliTokens TakePaidCharges(BootTime true_time);
  MilliTokens Debt(BootTime true_time);
  // Returns how often the agent has forgotten the pool as idle.
  std::uint64_t times_forgotten() const { return times_forgotten_; }

  // Restarts the process. Only the incarnation number survives.
  void Kill(BootTime true_time);

  // Serves the requests between two times at `part` percent of the load, and returns the tokens
  // admitted.
  MilliTokens Serve(BootTime from, BootTime to, std::uint64_t load_percent);

  // Returns the renewal to send, if one is due. Call it at NextWake().
  std::optional<bucket::RenewRequest> Poll(BootTime true_time);
  BootTime NextWake() const;
  // Returns the demand report that goes with a renewal.
  std::vector<quota::DemandReport> MakeDemandReport(const bucket::RenewRequest& renew,
                                                    BootTime true_time);
  void OnResponse(const bucket::RenewResponse& response, BootTime true_time);
  void RenewSoon() { manager_->RenewSoon(); }

  // Returns the size that the agent is using, which is 0 once its lease has expired.
  QuotaSize Size(BootTime true_time) const;
  // Returns the size of the reserve that it may spend after expiry.
  MilliTokens Reserve(BootTime true_time) const;
  // Returns the tokens that it can spend now.
  MilliTokens Balance(BootTime true_time);

 private:
  void StartProcess(BootTime true_time);
  // Returns the bucket for a request, and adds the pool again if it was forgotten.
  bucket::AnyBucket& UseBucket();
  // Returns the offer in use, which is empty while the pool is forgotten.
  bucket::Offer AppliedOffer() const;
  MilliTokens ServeAt(BootTime true_time, std::uint64_t requests);
  MilliTokens RetryPendingRequest(BootTime true_time);

  const std::string name_;
  DriftingClock clock_;
  const bucket::LeaseManagerOptions options_;
  std::uint64_t start_ = 0;  // The incarnation number, which a real agent keeps on disk.
  std::unique_ptr<bucket::LeaseManager> manager_;
  // The expiry of an older incarnation's reserve, which applies until a new offer arrives.
  BootTime reserve_until_{};
  MilliTokens unpaid_ = 0;  // The charges that TakePaidCharges() has not returned yet.
  std::uint64_t times_forgotten_ = 0;

  MilliTokens load_ = 0;
  MilliTokens cost_ = kOneToken;
  // The part of the next request that has arrived, times nanoseconds per second.
  quota::Wide arrived_ = 0;
  MilliTokens pending_cost_ = 0;
  BootTime retry_at_{};
  Counts counts_;
};

}  // namespace holdfast::quota_sim
