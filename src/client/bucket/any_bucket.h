// What a lease is spent from: a bucket of ours (bucket.h), or one that the program had already
// (adopted_bucket.h). Any thread takes; all else belongs to the keeper's thread.
#pragma once

#include <cstdint>

#include "client/bucket/messages.h"
#include "common/base/clock.h"
#include "common/base/time.h"
#include "holdfast/bucket.h"

namespace holdfast::bucket {

// What was asked of a bucket since it was made: sums that may pass 2^64.
struct Usage {
  std::uint64_t asked = 0;
  std::uint64_t refused = 0;
  MilliTokens largest = 0;  // cost above the burst since the last call
  MilliTokens balance = 0;
};

class AnyBucket {
 public:
  virtual ~AnyBucket() = default;

  // Any thread. A cost of 0 only looks: it is admitted while there is a lease, and takes nothing.
  virtual Decision TryTake(MilliTokens cost, Clock& clock) = 0;

  // The keeper's thread.
  // Applies another size in one step, and says how many tokens did not fit into it.
  virtual MilliTokens Resize(const Offer& offer, BootTime now) = 0;
  // The leases had ended: what is in the balance does not count any more.
  virtual void Void(BootTime now) = 0;
  // To be called now and then, since the reserve fills only then.
  virtual Usage Tend(BootTime now) = 0;
  // Takes all that is left, for a farewell.
  virtual MilliTokens TakeAll(BootTime now) = 0;
};

}  // namespace holdfast::bucket
