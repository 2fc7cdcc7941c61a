// Corrects the response to the holder of a lease that ended because its domain moved.
//
// A domain begins each epoch empty, so its new log does not know the leases and sessions of the
// previous epoch, and would respond with NEVER_HELD. This code is pure.
#pragma once

#include <string>

#include "service/core/machine.h"
#include "service/core/outcome.h"
#include "service/region/tier.h"

namespace holdfast::region {

// Changes the cause NEVER_HELD in `outcome` to BROKEN while holders of the domain's previous epoch
// may still be running. A refused renewal also gets a reason that names the move, which `tier`
// supplies.
void ExplainLostLease(const core::Machine& machine, const TierSnapshot& tier,
                      const std::string& domain, core::Outcome& outcome);

}  // namespace holdfast::region
