// Decides what a log owes to the clients of an earlier log that had its region's name (rule G12 in
// docs/internals/protocols/regions.md). This code is pure.
#pragma once

#include <string>

#include "common/base/id.h"
#include "service/core/recovery/messages.h"
#include "service/core/terms.h"
#include "service/region/tier.h"

namespace holdfast::region {

// Both members are zero for a log that succeeds no other.
struct Succession {
  // All of the log's fencing tokens must be higher than this.
  core::Token token_floor = 0;
  // For so long no local namespace may grant, counted from when the log has read the tier.
  core::BlockTimes block = {};

  bool operator==(const Succession&) const = default;
};

// Returns what the log `log_id` must do before it grants under the name `region`. It succeeds
// another log if the tier has that one's record under the name, even if the region was removed.
Succession PlanSuccession(const TierSnapshot& tier, const std::string& region, const Id128& log_id);

}  // namespace holdfast::region
