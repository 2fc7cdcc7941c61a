// Checks what all agents of one pool admit against the pool's limit (I11): at most R t + B in any
// interval of length t. One token bucket checks all intervals at once.
#pragma once

#include <cstdint>

#include "common/base/quota_size.h"
#include "common/base/time.h"

namespace holdfast::sim {

class QuotaLimitChecker {
 public:
  // A change takes effect at some time after it was requested. `delay` is how long ago that was,
  // and a larger limit is allowed for all of that time.
  void SetInForce(BootTime now, QuotaSize size, Duration delay = {});
  // Records an admitted request. Returns false if it exceeds the limit of some interval.
  bool Admit(BootTime now, MilliTokens cost);
  std::uint64_t admitted() const { return admitted_; }

 private:
  void Refill(BootTime now);

  QuotaSize size_;
  std::uint64_t allowance_ = 0;  // In millionths of a MilliToken.
  BootTime refilled_at_{};
  std::uint64_t admitted_ = 0;
};

}  // namespace holdfast::sim
