#include "tools/quota_sim/admission_bound.h"

#include <algorithm>

namespace holdfast::rehearsal {

void Bound::Admit(MilliTokens tokens, Duration passed) {
  const Wide used = Wide{tokens} * kNanos - Wide{in_force_.rate} * passed.count();
  // Another interval may begin at the last call.
  margin_ = std::min(margin_, Wide{in_force_.burst} * kNanos) - used;
  broken_ = broken_ || margin_ < 0;
  burst_ = std::max<Wide>(burst_, 0) + used;
  worst_ = std::max(worst_, burst_);
}

}  // namespace holdfast::rehearsal
