#include "service/region/token_raiser.h"

#include <algorithm>

#include "common/base/planted.h"

namespace holdfast::region {

// All ceilings count: a name that was an alias has seen the tokens of another region.
void TokenRaiser::OnTierRead(const TierSnapshot& tier) {
  const RegionRecord* own = tier.FindRegion(local_.name());
  if (own == nullptr || own->region.log_id == local_.log_id() || local_.domains().HasTopology() ||
      Planted(Bug::kNewLogIgnoresCeilings)) {
    return;
  }
  for (const auto& [name, stored] : tier.regions) {
    floor_ = std::max(floor_, stored.record.region.ceiling);
  }
}

// The log refuses the command until its feature level has risen, and a repetition does no harm.
void TokenRaiser::Advance(BootTime now) {
  constexpr Duration kRetryInterval = Millis(100);
  if (IsBehind() && now >= retry_at_) {
    retry_at_ = now + kRetryInterval;
    client_.Propose({{}, {}, core::RaiseTokens{{}, floor_}}, {});
  }
}

}  // namespace holdfast::region
