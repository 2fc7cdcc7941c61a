// What the agents of one quota have admitted, all together, against what they may (I11): at most
// R t + B in any interval, for every interval at once.
#pragma once

#include <cstdint>

#include "common/base/quota_size.h"
#include "common/base/time.h"

namespace holdfast::sim {

class QuotaMeter {
 public:
  void SetInForce(BootTime now, QuotaSize size);
  // False: that is more than the least that any interval which has begun still allows.
  bool Admit(BootTime now, MilliTokens cost);
  std::uint64_t admitted() const { return admitted_; }

 private:
  void Look(BootTime now);

  QuotaSize size_;
  std::uint64_t allowance_ = 0;  // in millionths of a milli-token
  BootTime looked_{};
  std::uint64_t admitted_ = 0;
};

}  // namespace holdfast::sim
