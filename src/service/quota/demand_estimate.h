// What the allocator remembers of the reports of one agent.
#pragma once

#include "common/base/quota_size.h"
#include "common/base/time.h"

namespace holdfast::quota {

// How much an agent would admit if it could. It rises at once. It falls slowly, so that a pause
// costs nobody a share that no one else needs; where somebody is denied, it falls at once, and only
// changes below a quarter, which are mostly chance, are smoothed.
class DemandEstimate {
 public:
  // `offered`: tokens per second in the last window of the agent, admitted and denied, with retries
  // discounted. The window must be one that began after the last change of load can have been
  // reported (half a second), or it hides part of a change. `passed`: since the report before.
  // `rate`: that of the pool. Nobody can admit more, so more is not remembered.
  void Report(MilliTokens offered, Duration passed, MilliTokens rate);

  // `contended`: somebody in the pool is denied, or soon will be.
  MilliTokens PerSecond(bool contended) const { return contended ? usual_ : highest_; }

 private:
  MilliTokens usual_ = 0;
  MilliTokens highest_ = 0;  // lately
};

// The largest cost that an agent was asked for and had no burst for, and its place in the line.
// Costs that do not fit into the pool together get the burst one after another.
class WaitingCost {
 public:
  // With each report. `cost`: 0 if none waits. `burst`: what the agent has acknowledged. A cost
  // that has had its burst for a whole `lease` and was not spent goes to the end of the line.
  void Report(MilliTokens cost, MilliTokens burst, Timestamp now, Duration lease);

  MilliTokens cost() const { return cost_; }
  Timestamp since() const { return since_; }

 private:
  MilliTokens cost_ = 0;
  bool has_burst_ = false;
  Timestamp since_{};        // of its place in the line
  Timestamp burst_since_{};  // if it has the burst
};

}  // namespace holdfast::quota
