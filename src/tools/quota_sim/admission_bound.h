// Checks the quota guarantee for all intervals at once: in any interval of length t, all regions
// together admit at most B + R t (docs/internals/protocols/quota.md).
#pragma once

#include <cstdint>

#include "common/base/quota_size.h"
#include "common/base/time.h"

namespace holdfast::quota_sim {

class AdmissionBound {
 public:
  explicit AdmissionBound(QuotaSize in_force)
      : in_force_(in_force), margin_(Wide{in_force.burst} * kNanos) {}

  // Records the tokens admitted since the last call, which was `passed` ago. The limit must not
  // have changed in between.
  void Admit(MilliTokens tokens, Duration passed);
  // Changes the limit. Intervals that have already begun keep the burst that applied at their
  // start.
  void SetInForce(QuotaSize size) { in_force_ = size; }

  bool broken() const { return broken_; }
  // Returns the largest amount that any interval has admitted above its refill.
  MilliTokens worst_burst() const { return static_cast<MilliTokens>(worst_ / kNanos); }

 private:
  // Amounts are MilliTokens times nanoseconds per second, so that nothing is rounded.
  __extension__ using Wide = __int128;
  static constexpr std::int64_t kNanos = 1'000'000'000;

  QuotaSize in_force_;
  Wide burst_ = 0;  // The largest excess of any interval that ends now.
  Wide worst_ = 0;  // The largest excess of any interval so far.
  Wide margin_;     // The least that any interval that ends now may still admit.
  bool broken_ = false;
};

}  // namespace holdfast::quota_sim
