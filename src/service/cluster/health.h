// Judges the machines of a cluster as an administrator sees them. It does no I/O.
#pragma once

#include <string>

#include "service/cluster/observation.h"

namespace holdfast::cluster {

// Whether the record of this machine's node has a snapshot that the log no longer continues.
bool IsBehindLog(const Observation& seen, const Machine& machine);
// Returns why this machine is not a voter with a ready node and a whole copy, or an empty string.
std::string WhyNotHealthy(const Observation& seen, const Machine& machine);
// Returns the first reason why the cluster is not as its list says, or an empty string.
std::string WhyNotSettled(const Observation& seen, const Machines& machines);

}  // namespace holdfast::cluster
