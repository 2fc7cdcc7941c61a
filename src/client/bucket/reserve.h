// What may still be spent of a pool when its leases have ended (Q8 of docs/QUOTA.md). It fills with
// a tenth of the refill, with which the balance has to do without meanwhile.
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
  // Any thread, when the leases have ended. kPaidByReserve, or kNoLease if it does not pay.
  Decision TryTake(MilliTokens cost, const Validity& validity, Clock& clock);

  // The rest belongs to the keeper's thread.

  // Returns the tokens that do not fit.
  MilliTokens Resize(MilliTokens size);
  // The leases had ended. `over`: so long ago that the reserve has ended too.
  void Void(bool over);
  // To be called now and then. `refill` is that of the whole rate.
  void Fill(BootTime now, bool leases_count, std::uint64_t refill);

  // Whether the balance goes on at another pace now: then it has to ask for it.
  bool ChangesPace() const { return fills_ != (seen_ < size_); }
  // What it leaves of a refill to the balance from now on.
  std::uint64_t Leave(std::uint64_t refill);

 private:
  MilliTokens Cut(MilliTokens fits);

  std::atomic<MilliTokens> tokens_{0};
  MilliTokens size_ = 0;
  MilliTokens seen_ = 0;
  bool fills_ = false;
  // Nothing until the first Fill after the balance has begun to get less.
  std::optional<BootTime> filled_to_;
};

}  // namespace holdfast::bucket
