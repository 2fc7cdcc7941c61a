// What all regions together have admitted, against what they may: B + R t in any interval of length
// t (docs/QUOTA.md), for all intervals at once.
#pragma once

#include <cstdint>

#include "common/base/quota_size.h"
#include "common/base/time.h"

namespace holdfast::rehearsal {

class Bound {
 public:
  explicit Bound(QuotaSize in_force)
      : in_force_(in_force), margin_(Wide{in_force.burst} * kNanos) {}

  // So much was admitted since the last call, `passed` ago; the size was in force all the time.
  void Admit(MilliTokens tokens, Duration passed);
  // From now on. Intervals that have begun keep the burst that was in force then.
  void SetInForce(QuotaSize size) { in_force_ = size; }

  bool broken() const { return broken_; }
  // The most that any interval has admitted above its refill.
  MilliTokens worst_burst() const { return static_cast<MilliTokens>(worst_ / kNanos); }

 private:
  // In milli-tokens and nanoseconds, so that nothing is rounded.
  __extension__ using Wide = __int128;
  static constexpr std::int64_t kNanos = 1'000'000'000;

  QuotaSize in_force_;
  Wide burst_ = 0;  // of the interval that ends now and has the most
  Wide worst_ = 0;  // of all
  Wide margin_;     // what the interval that ends now and has the least left may still admit
  bool broken_ = false;
};

}  // namespace holdfast::rehearsal
