// What the coordinator remembers from one agent's demand reports for one pool.
#pragma once

#include "common/base/quota_size.h"
#include "common/base/time.h"

namespace holdfast::quota {

// Estimates the rate that an agent would admit without a limit. The estimate rises at once. It
// falls slowly, so that a pause does not cost an agent a share that nobody else needs. Under
// contention it falls at once, and only drops of less than a quarter, which are mostly noise, are
// smoothed.
class DemandEstimate {
 public:
  // Adds a report. `offered` is the tokens per second that the agent has measured, whether admitted
  // or refused (Q17). `passed` is the time since the previous report. `rate` is the pool's rate,
  // which caps the estimate.
  void Update(MilliTokens offered, Duration passed, MilliTokens rate);

  // Returns the estimate. `contended` means that some agent of the pool refuses requests or soon
  // will.
  MilliTokens PerSecond(bool contended) const { return contended ? recent_ : decaying_peak_; }

 private:
  MilliTokens recent_ = 0;
  MilliTokens decaying_peak_ = 0;
};

// Tracks the largest request cost that exceeded an agent's burst, and its position in the queue of
// such costs. Costs that do not fit into the pool together get the burst one after another.
class WaitingCost {
 public:
  // Call this with each report. `cost` is 0 if none is waiting, and `burst` is the agent's
  // acknowledged burst. A cost that has had enough burst for a whole `lease` without being spent
  // moves to the end of the queue.
  void Update(MilliTokens cost, MilliTokens burst, Timestamp now, Duration lease);

  MilliTokens cost() const { return cost_; }
  // Returns the cost that waited last, even if it has been paid, or 0 if none ever did.
  MilliTokens last_cost() const { return last_cost_; }
  Timestamp since() const { return since_; }

 private:
  MilliTokens cost_ = 0;
  MilliTokens last_cost_ = 0;
  bool has_burst_ = false;
  Timestamp since_{};        // When the cost joined the queue.
  Timestamp burst_since_{};  // Valid if `has_burst_` is set.
};

}  // namespace holdfast::quota
