// The tokens that an agent may still spend after its leases have expired (Q8 in
// docs/internals/protocols/quota.md). Until the reserve is full, it gets a tenth of the refill and
// the balance gets the rest.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>

#include "client/bucket/lease_validity.h"
#include "common/base/clock.h"
#include "common/base/quota_size.h"
#include "common/base/time.h"
#include "holdfast/bucket.h"

namespace holdfast::bucket {

class Reserve {
 public:
  // Takes tokens after the leases have expired. The verdict is kPaidByReserve or kNoLease. This is
  // the only thread-safe method; the others belong to the LeaseManager's thread.
  Decision TryTake(MilliTokens cost, const LeaseValidity& validity, Clock& clock);

  // Sets the capacity, and returns the tokens that no longer fit.
  MilliTokens Resize(MilliTokens size);
  // Restarts filling after a gap between leases. If the reserve has `expired` too, it is emptied.
  void DiscardBalance(bool expired);
  // Adds the reserve's part of the refill since the last call. Call it periodically. `refill` is
  // the whole leased rate.
  void Fill(BootTime now, bool leases_valid, std::uint64_t refill);

  // Returns whether filling has started or stopped. If so, the bucket must call SplitRefill()
  // again.
  bool FillingChanged() const { return fills_ != (seen_ < size_); }
  // Returns the part of `refill` that goes to the balance from now on.
  std::uint64_t SplitRefill(std::uint64_t refill);

 private:
  MilliTokens Cut(MilliTokens fits);

  std::atomic<MilliTokens> tokens_{0};
  MilliTokens size_ = 0;
  MilliTokens seen_ = 0;
  bool fills_ = false;
  // Unset until the first Fill() after the balance's refill was reduced.
  std::optional<BootTime> filled_to_;
};

}  // namespace holdfast::bucket
