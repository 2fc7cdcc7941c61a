// Measures the demand for one pool at an agent, and decides whether the coordinator should learn of
// it before the next regular renewal.
#pragma once

#include <cstdint>

#include "client/bucket/any_bucket.h"
#include "client/bucket/messages.h"
#include "common/base/quota_size.h"
#include "common/base/time.h"

namespace holdfast::bucket {

class DemandTracker {
 public:
  // Records the bucket's usage, `elapsed` after the previous sample. Returns true if the demand
  // does not match the lease and the coordinator does not know that yet. This is the case when:
  // - demand exceeds the rate, and the balance has run out or soon will;
  // - less than half of the rate is used; or
  // - a single cost exceeds the burst. Such a cost is remembered until it is paid, since its caller
  //   may retry only after several renewals.
  bool Sample(const Usage& usage, const QuotaSize& lease, Duration elapsed);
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

  Sum seen_;        // The bucket's totals at the last sample.
  Sum unreported_;  // The usage since the last report.
  Duration unreported_for_{};
  Demand latest_;                  // The rates between the last two samples.
  MilliTokens previous_rate_ = 0;  // The requested rate in the interval before that.
  Demand reported_;
  int idle_samples_ = 0;
  Duration idle_for_{};
  MilliTokens waiting_ = 0;  // A cost that exceeded the burst.
  Duration waited_{};        // The time since that cost was refused.
};

}  // namespace holdfast::bucket
