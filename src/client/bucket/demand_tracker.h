// Measures the demand for one pool at an agent, and decides whether the coordinator should learn of
// it before the next regular renewal.
#pragma once

#include <algorithm>
#include <cstdint>

#include "client/bucket/any_bucket.h"
#include "client/bucket/messages.h"
#include "client/bucket/rate_estimator.h"
#include "common/base/quota_size.h"
#include "common/base/time.h"

namespace holdfast::bucket {

// How soon the coordinator should learn of a pool's demand.
enum class Urgency {
  kNone,
  // Less than half of the rate is used, the bucket has begun to refuse requests, or a single cost
  // exceeds the burst.
  kSoon,
  kNow,  // The demand has risen above the rate, and the balance has run out or soon will.
};

class DemandTracker {
 public:
  // Records the bucket's usage, `elapsed` after the previous sample. The result is kNone unless the
  // demand does not match the lease and the coordinator does not know that yet. A cost that exceeds
  // the burst is remembered until it is paid, since its caller may retry only after several
  // renewals.
  Urgency Sample(const Usage& usage, const QuotaSize& lease, Duration elapsed);
  // Records a cost that is waiting for a lease, without waiting for the next sample.
  void AwaitCost(MilliTokens cost);
  // Returns for how long the pool has had no request and no debt, as of the last sample.
  Duration idle_for() const { return idle_for_; }
  void MarkActive() { idle_for_ = {}; }
  // Returns whether the bucket has had a request since the last sample.
  bool HasChanged(const Usage& usage) const { return usage.requested != seen_.requested; }
  // Returns the demand for the next renewal and marks it as reported. `pool` is left empty.
  Demand TakeReport();

 private:
  struct Sum {
    std::uint64_t requested = 0;
    std::uint64_t refused = 0;
  };

  MilliTokens RequestedRate() const { return std::max(rate_.PerSecond(), to_repay_); }

  Sum seen_;        // The bucket's totals at the last sample.
  Sum unreported_;  // The usage since the last report.
  RateEstimator rate_;
  MilliTokens to_repay_ = 0;  // The rate that would soon pay the bucket's debt (D2).
  double refused_part_ = 0;   // The part of the requested tokens that the last report had refused.
  Demand reported_;
  Duration idle_for_{};
  MilliTokens waiting_ = 0;  // A cost that exceeded the burst.
  Duration waited_{};        // The time since that cost was refused.
};

}  // namespace holdfast::bucket
