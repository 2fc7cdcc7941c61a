// A simulation run in which features meet. The seed chooses any mix of sessions, agents, quota,
// Redis locks, aliases and regions, together with any of restore, recover, failover, a rolling
// upgrade and policy changes (mixed_plan.h). All checkers are on; exemptions.h lists what the
// documentation gives up.
#pragma once

#include <string>
#include <vector>

#include "tools/sim/run.h"

namespace holdfast::sim {

// A failed HF_CHECK throws an exception, which Run catches.
RunResult RunMixed(const RunOptions& options);
// Returns the events that must occur at least once in a batch of mixed runs.
const std::vector<std::string>& RareEventsOfMixedRuns();

}  // namespace holdfast::sim
