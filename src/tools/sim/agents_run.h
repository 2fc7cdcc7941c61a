// One simulated life of agents from a seed. Processes with the client library lock through three
// agents in front of a cluster while faults strike all of them; then a company gossips
// (gossip_life.h).
#pragma once

#include <string>
#include <vector>

#include "tools/sim/run.h"

namespace holdfast::sim {

// May throw what a broken check does; Run catches that.
RunResult RunAgents(const RunOptions& options);
const std::vector<std::string>& RareEventsOfAgents();

}  // namespace holdfast::sim
