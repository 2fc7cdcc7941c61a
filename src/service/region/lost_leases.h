// A domain begins each epoch empty, so its new log does not know the leases and sessions of the
// previous one, and would tell their holders NEVER_HELD. This replaces that answer. Pure.
#pragma once

#include <string>

#include "service/core/machine.h"
#include "service/core/outcome.h"
#include "service/region/tier.h"

namespace holdfast::region {

// If `outcome` says that an id is unknown while holders of the domain's previous epoch may still be
// running, it says BROKEN instead, and for a renewal why. `tier` supplies the domain's last move.
void ExplainLostLease(const core::Machine& machine, const Tier& tier, const std::string& domain,
                      core::Outcome& outcome);

}  // namespace holdfast::region
