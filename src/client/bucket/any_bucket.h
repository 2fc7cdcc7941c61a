// The interface of a token bucket that spends a lease. Bucket (bucket.h) is the built-in
// implementation, and ForeignBucketAdapter wraps a bucket of the application. Any thread may call
// TryTake(), Charge(), Debt() and shadow(). Only the thread of the LeaseManager may call the other
// methods.
#pragma once

#include <cstdint>

#include "client/bucket/messages.h"
#include "common/base/clock.h"
#include "common/base/time.h"
#include "holdfast/bucket.h"

namespace holdfast::bucket {

// Totals since the bucket was created. They may wrap around at 2^64.
struct Usage {
  std::uint64_t requested = 0;
  std::uint64_t refused = 0;
  MilliTokens largest = 0;  // The largest cost above the burst since the last Refresh().
  MilliTokens balance = 0;
  MilliTokens debt = 0;
};

class AnyBucket {
 public:
  virtual ~AnyBucket() = default;

  // Takes `cost` tokens if they are available. A cost of 0 only inspects the bucket: it is admitted
  // while there is a lease and no debt. A bucket in debt refuses with kEmpty, and its retry time
  // includes the debt.
  virtual Decision TryTake(MilliTokens cost, Clock& clock) = 0;
  // Takes `cost` tokens whether or not they are available, even without a lease (D2). The debt that
  // remains is capped at the pool's burst, and is paid by refills and credits.
  virtual ChargeResult Charge(MilliTokens cost, Clock& clock) = 0;
  // Returns what the bucket still owes for charges.
  virtual MilliTokens Debt(Clock& clock) const = 0;
  // Returns whether the pool is in shadow mode, as far as the bucket knows. To set this before the
  // first offer, use QuotaLeases::AssumeShadow().
  virtual bool shadow() const = 0;

  // Applies an offer atomically, and returns the tokens that did not fit into the new size.
  virtual MilliTokens Resize(const Offer& offer, BootTime now) = 0;
  // Discards the balance after the leases have expired.
  virtual void DiscardBalance(BootTime now) = 0;
  // Fills the reserve and returns the usage. Call it periodically, since the reserve fills only
  // here.
  virtual Usage Refresh(BootTime now) = 0;
  // Removes and returns the whole balance, for a leave request.
  virtual MilliTokens TakeAll(BootTime now) = 0;
};

}  // namespace holdfast::bucket
