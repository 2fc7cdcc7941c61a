// Derives the token floor and the block of a region's new log from the records of the global tier.
#include "service/region/succession.h"

#include <algorithm>

#include "common/base/check.h"
#include "common/base/planted.h"
#include "service/core/recovery/promises.h"

namespace holdfast::region {
namespace {

// If the record does not say, nothing is known about the earlier log, as in a recovery without any
// state. The longest promise that the default policy allows is that of a Redis lock.
core::BlockTimes BlockAfter(const RegionRecord& earlier) {
  if (earlier.longest_promise != core::BlockTimes{}) {
    return earlier.longest_promise;
  }
  return core::Promises().Plan({.block = core::Policy{}.redis_ttl_max}).others;
}

}  // namespace

Succession PlanSuccession(const TierSnapshot& tier, const std::string& region,
                          const Id128& log_id) {
  const RegionRecord* earlier = tier.FindRegion(region);
  if (earlier == nullptr || earlier->region.log_id == log_id) {
    return {};
  }
  Succession succession{.block = BlockAfter(*earlier)};
  HF_CHECK(succession.block != core::BlockTimes{}, "any log may have promised something");
  // All ceilings count: a name that was an alias has seen the tokens of another region.
  for (const auto& [name, stored] : tier.regions) {
    succession.token_floor = std::max(succession.token_floor, stored.record.region.ceiling);
  }
  if (Planted(Bug::kNewLogIgnoresCeilings)) {
    succession.token_floor = 0;
  }
  if (Planted(Bug::kNewLogSkipsBlock)) {
    succession.block = {};
  }
  return succession;
}

}  // namespace holdfast::region
