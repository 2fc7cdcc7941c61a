// A seeded run in which two administrators, whose folders are of different ages, found and change a
// cluster or several regions. Meanwhile machines crash, are wiped and are restored, and commands
// are paused, interrupted and repeated by either of the two. Then the faults end, and every command
// that is still unfinished is repeated.
//
// Besides the rules of ModelCluster and ModelWorld, it checks these:
// - Two commands never take turns in changing one cluster.
// - Once the CAs have been replaced, no machine that has left is accepted.
// - A token works nowhere once a command has confirmed its revocation, and no region takes it
// again.
// - A token that nobody has revoked keeps working.
// - A repeated command finishes, and in the end all clusters have a quorum and are healthy.
#pragma once

#include <cstdint>
#include <map>
#include <string>

namespace holdfast::admin {

struct SimulationResult {
  std::string violation;  // The first rule that was broken, or an empty string.
  std::map<std::string, int> events;
  std::string trace;  // The commands and faults, and the state at the end.
};

SimulationResult SimulateAdministrators(std::uint32_t seed);

}  // namespace holdfast::admin
