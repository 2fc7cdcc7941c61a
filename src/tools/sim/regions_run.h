// One simulated run of several regions, determined by a seed. The regions join and create domains.
// Clients take locks while faults are injected and operators move domains. Then fault injection
// stops, and every domain must be served to every region again.
#pragma once

#include <string>
#include <vector>

#include "tools/sim/run.h"

namespace holdfast::sim {

// A failed check may throw an exception, which the caller, sim::Run, catches.
RunResult RunRegions(const RunOptions& options);
// Returns the events that a large set of seeds must reach, or the simulation is too weak.
const std::vector<std::string>& RareEventsOfRegions();

}  // namespace holdfast::sim
