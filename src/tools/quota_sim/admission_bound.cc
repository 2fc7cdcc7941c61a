// Tracks only the worst interval that ends now, which is enough to check them all.
#include "tools/quota_sim/admission_bound.h"

#include <algorithm>

namespace holdfast::quota_sim {

void AdmissionBound::Admit(MilliTokens tokens, Duration passed) {
  const Wide used = Wide{tokens} * kNanos - Wide{in_force_.rate} * passed.count();
  // A new interval may begin at the previous call.
  margin_ = std::min(margin_, Wide{in_force_.burst} * kNanos) - used;
  broken_ = broken_ || margin_ < 0;
  burst_ = std::max<Wide>(burst_, 0) + used;
  worst_ = std::max(worst_, burst_);
}

}  // namespace holdfast::quota_sim
