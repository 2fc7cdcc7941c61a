// A simulation run in which features meet. The seed chooses any mix of sessions, agents, quota,
// Redis locks, aliases and regions, together with any of restore, recover, failover, a rolling
// upgrade and policy changes (mixed_plan.h). All checkers are on; exemptions.h lists what the
// documentation gives up.
#pragma once

#include <string>
#include <vector>

#include "tools/sim/run.h"

namespace holdfast::sim {

// May throw what a broken check does; Run catches that.
RunResult RunMixed(const RunOptions& options);
const std::vector<std::string>& RareEventsOfMixedRuns();

}  // namespace holdfast::sim
