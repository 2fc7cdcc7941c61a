// What a program may spend of a pool of quota, decided in its own memory, and what it takes to have
// that done by a token bucket that is there already. The leases behind it are kept by
// client::LeaseKeeper (lease_keeper.h), or in the background by client::Quota (quota.h).
//
// All amounts are thousandths of a token: a request costs 1,000 unless it says otherwise.
#pragma once

#include <cstdint>

#include "holdfast/export.h"
#include "holdfast/time.h"

namespace holdfast::bucket {

enum class Verdict : std::uint8_t {
  kPaid,
  kPaidByReserve,  // the leases have ended, and the reserve has not
  kEmpty,
  kNoLease,     // none yet, or it has ended
  kAboveBurst,  // more than can be saved up here; a larger burst was asked for
  kAbovePool,   // more than the whole pool can ever hold: no retry will help
};
HOLDFAST_API const char* Name(Verdict verdict);

struct Decision {
  // In shadow mode also true when the verdict says that nothing has paid for it.
  bool admitted = false;
  Verdict verdict = Verdict::kNoLease;
  std::uint64_t left = 0;  // in the bucket of this program
  // When a retry can be admitted. Requests that are refused together get staggered times. It is
  // zero if the request was admitted, or if it never can be.
  Duration retry_after{};
  // The moment, within the call, at which it counts.
  BootTime at{};
};

// The retry time of a bucket that has no rate, and so cannot compute one.
inline constexpr Duration kRetryMax = Seconds(300);

// The state of a bucket after a charge.
struct ChargeResult {
  std::uint64_t left = 0;
  std::uint64_t debt = 0;     // The bucket admits nothing until its refill has paid this.
  std::uint64_t dropped = 0;  // The part of the cost that was not charged.
};

// What a lease makes of a bucket from now on.
struct LeaseTerms {
  double rate = 0;  // thousandths of a token for one second
  std::uint64_t burst = 0;
  std::uint64_t credit = 0;  // to be added now, and not again
  // While it counts. The end moves with each renewal. Share::TryTake refuses by itself when it has
  // come; only a bucket that is also asked by others has to look at it, and to refuse from then on.
  BootTime valid_from{};
  BootTime valid_until{};
};

// A token bucket of yours, kept within its lease. It decides; how much there is, the lease says.
// The guarantee of the pool rests on three things:
//
//   - A token comes by refill or as `credit`, and in no other way. Above all Change does not fill
//     the bucket: it is called at each renewal too, with a credit of 0.
//   - Refill goes by a clock that does not jump (std::chrono::steady_clock) and ends at the burst.
//   - Share::TryTake is asked instead of this. It asks this bucket, refuses what was taken after
//     the end of the lease, and knows the demand: without demand the lease becomes small.
//
// Its methods are called from several threads and must not wait for anything but each other.
class HOLDFAST_API ForeignBucket {
 public:
  virtual ~ForeignBucket() = default;

  // Takes all of `cost`, or nothing and returns false.
  virtual bool TryTake(std::uint64_t cost) = 0;
  // What is in it now, refilled up to now.
  virtual std::uint64_t Balance() = 0;
  // In one step: refills up to now as before, takes out what is above terms.burst, adds
  // terms.credit, and goes on by the new terms. Returns what was taken out.
  virtual std::uint64_t Change(const LeaseTerms& terms) = 0;
};

class AnyBucket;
class Clock;

// What this program has of one pool: to be copied freely, and asked by any thread. Nobody else is
// asked, so an answer takes a fraction of a microsecond. Lives as long as what it was got from.
class HOLDFAST_API Share {
 public:
  Share(AnyBucket& bucket, Clock& clock) : bucket_(&bucket), clock_(&clock) {}

  // A cost of 0 only looks: it is admitted while there is a lease, and takes nothing.
  Decision TryTake(std::uint64_t cost = 1000) const;
  // Charges a cost that is known only after the request was served. What the balance does not cover
  // becomes a debt of at most the pool's burst. A ForeignBucket cannot be charged, so the whole
  // cost is dropped.
  ChargeResult Charge(std::uint64_t cost) const;

 private:
  AnyBucket* bucket_;
  Clock* clock_;
};

}  // namespace holdfast::bucket
