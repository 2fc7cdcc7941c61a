// A fleet run: many clients hold one lock each, and the leader's machine is killed or frozen.
//
// Unlike in the other runs, a client needs a connection, and each node completes only so many
// handshakes per second. The fleet is small and a handshake slow, so that the ratio of the two is
// that of thousands of real clients. The run checks that no lock is lost, and that the other nodes
// get at most 1.5 new connections for each client of the failed one.
#pragma once

#include <string>
#include <vector>

#include "tools/sim/run.h"

namespace holdfast::sim {

RunResult RunFleet(const RunOptions& options);
const std::vector<std::string>& RareEventsOfFleets();

}  // namespace holdfast::sim
