// The expiry time of an agent's leases, which all its pools share. The LeaseManager's thread writes
// it, and every admission decision reads it.
#pragma once

#include <algorithm>
#include <atomic>

#include "common/base/time.h"

namespace holdfast::bucket {

class LeaseValidity {
 public:
  // These return the first moment at which the leases or reserves are invalid, or time zero if they
  // never were valid. Any thread may call them.
  BootTime LeasesUntil() const { return Load(leases_until_); }
  BootTime ReservesUntil() const { return Load(reserves_until_); }
  // Returns the end of the last renewal that succeeded, or else when the agent started. Unlike
  // LeasesUntil(), it is not reset when an incarnation ends.
  BootTime RenewedUntil() const { return Load(renewed_until_); }
  // Returns when the next renewal will be sent. It is only used for retry advice.
  BootTime NextRenewal() const { return Load(next_renewal_); }

  // Only the LeaseManager's thread may call the remaining methods. Extend() never shortens the
  // validity, even for a late response.
  void Extend(BootTime until, Duration reserves_longer) {
    Store(renewed_until_, std::max(until, RenewedUntil()));
    Store(leases_until_, std::max(until, LeasesUntil()));
    Store(reserves_until_, std::max(until + reserves_longer, ReservesUntil()));
  }
  void Start(BootTime now) { Store(renewed_until_, now); }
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
  Ticks renewed_until_{0};
  Ticks next_renewal_{0};
};

}  // namespace holdfast::bucket
