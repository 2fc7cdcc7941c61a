// Until when an agent's leases count: one time for all its pools, which its keeper moves and every
// decision reads.
#pragma once

#include <algorithm>
#include <atomic>

#include "common/base/time.h"

namespace holdfast::bucket {

class Validity {
 public:
  // Any thread. The first moment at which they count no more; the beginning of time if they never
  // did.
  BootTime LeasesUntil() const { return Load(leases_until_); }
  BootTime ReservesUntil() const { return Load(reserves_until_); }
  // When the keeper tries again to renew. For advice only.
  BootTime NextRenewal() const { return Load(next_renewal_); }

  // The keeper's thread. An answer that comes late shortens nothing.
  void Extend(BootTime until, Duration reserves_longer) {
    Store(leases_until_, std::max(until, LeasesUntil()));
    Store(reserves_until_, std::max(until + reserves_longer, ReservesUntil()));
  }
  void EndLeases() { Store(leases_until_, BootTime{}); }
  void EndReserves() { Store(reserves_until_, BootTime{}); }
  void ExpectRenewal(BootTime at) { Store(next_renewal_, at); }

 private:
  using Ticks = std::atomic<BootTime::rep>;
  static BootTime Load(const Ticks& ticks) {
    return BootTime(Duration(ticks.load(std::memory_order_acquire)));
  }
  static void Store(Ticks& ticks, BootTime time) {
    ticks.store(time.time_since_epoch().count(), std::memory_order_release);
  }

  Ticks leases_until_{0};
  Ticks reserves_until_{0};
  Ticks next_renewal_{0};
};

}  // namespace holdfast::bucket
