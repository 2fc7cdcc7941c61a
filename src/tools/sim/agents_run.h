// One run of the agent simulation, determined by a seed. Processes use the client library to lock
// through three agents in front of a cluster, while faults are injected into all of them. If that
// finds no violation, a simulation of gossip follows.
#pragma once

#include <string>
#include <vector>

#include "tools/sim/run.h"

namespace holdfast::sim {

// A failed check may throw out of this function. Run catches that.
RunResult RunAgents(const RunOptions& options);
// Returns the names of the events that a set of seeds is expected to reach.
const std::vector<std::string>& RareEventsOfAgents();

}  // namespace holdfast::sim
