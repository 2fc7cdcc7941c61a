// One simulated life of several regions from a seed: they join and make domains, traders work while
// faults strike and operators steer, and afterwards every domain must be served for everybody
// again.
#pragma once

#include <string>
#include <vector>

#include "tools/sim/run.h"

namespace holdfast::sim {

// May throw what a broken check does; Run catches that.
RunResult RunGlobe(const RunOptions& options);
const std::vector<std::string>& RareEventsOfRegions();

}  // namespace holdfast::sim
