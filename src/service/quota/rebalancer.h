// Moves leases from their current sizes towards their targets. It decides which agents must shrink,
// and which may grow into capacity that is already free. The allocator runs it once for rates and
// once for bursts.
#pragma once

#include <cstddef>
#include <vector>

#include "common/base/quota_size.h"

namespace holdfast::quota {

// How far a lease may be below its target before other leases must shrink. Each change costs log
// entries and demand is never quite steady, so small shortfalls are tolerated.
enum class Tolerance {
  kNone,       // The region is below its floor, or the agent refuses requests needlessly.
  kLow,        // 2.5 % of the target. The agent refuses requests.
  kNormal,     // The larger of 2 % of the pool and 5 % of the target, at most 25 % of the target.
  kHigh,       // 25 % of the target. The agent has tokens that it does not need.
  kUnlimited,  // The agent needs nothing now, and others do.
};

// The rate or the burst of one lease.
struct LeaseChange {
  MilliTokens acknowledged = 0;
  MilliTokens expected = 0;  // The pending offer's size, or else the acknowledged size.
  MilliTokens target = 0;
  bool offer_pending = false;  // An offer is pending, so no other can be made.
  Tolerance tolerance = Tolerance::kNormal;
  MilliTokens required = 0;  // No shortfall below this size is tolerated, however small.
  MilliTokens next = 0;      // The output: the size to offer now.
};

class Rebalancer {
 public:
  // Sets `next` in each change. `free` is what no lease occupies, and `keep_free` is what the
  // targets leave for the pot.
  //
  // Leases above their target shrink to it, largest excess first, until enough is freed for those
  // that fall short and for the pot. If more than `total` is leased, all of them shrink. Leases
  // grow only into what is already free, starting with those that have the smallest fraction of
  // their target.
  void Rebalance(MilliTokens total, MilliTokens free, MilliTokens keep_free,
                 std::vector<LeaseChange>& changes);

  // Returns the indexes of the leases that grow, in the order in which they were served. The result
  // is valid until the next call.
  const std::vector<std::size_t>& growing() const { return growing_; }

 private:
  void Shrink(MilliTokens total, MilliTokens free, MilliTokens keep_free,
              std::vector<LeaseChange>& changes);
  void Grow(MilliTokens total, MilliTokens free, std::vector<LeaseChange>& changes);

  std::vector<std::size_t> shrinking_;
  std::vector<std::size_t> growing_;
};

}  // namespace holdfast::quota
