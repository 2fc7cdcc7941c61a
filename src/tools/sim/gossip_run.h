// Two uses of the gossip simulation: a run that checks a small group under random faults, and a
// measurement of convergence times and traffic in a large group.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "common/base/time.h"
#include "tools/sim/run.h"

namespace holdfast::sim {

// Runs a small group whose members crash, restart with or without their incarnation files, stall
// and get partitioned, while the key is rotated. It checks that no member goes back to an older
// incarnation of another, that no reachable member is declared dead, and that all converge in the
// end. Adds the counts, the trace and any violation to `result`.
void AddGossipRun(const RunOptions& options, RunResult& result);

// Measurements in three regions with a round trip of 150 ms between them. Each duration is the time
// until every member knows of the change, or nullopt if that took more than a minute.
struct GossipMeasurements {
  // These are the mean and the maximum of the bytes that a member sends per second while nothing
  // changes.
  std::uint64_t quiet_bytes = 0;
  std::uint64_t quiet_bytes_max = 0;
  std::optional<Duration> new_member;
  std::optional<Duration> dead_member;
  // These are measured under stress: 5 % of the datagrams are lost, and every twentieth machine is
  // stalled half of the time, for up to 2 s at once.
  std::uint64_t false_suspicions = 0;
  std::uint64_t false_deaths = 0;
  std::uint64_t stressed_bytes = 0;
  // Nine in ten members restart within two seconds without their incarnation files, after the rest
  // have declared them dead.
  std::optional<Duration> mass_restart;

  // Returns whether the convergence times are within their targets and no member was wrongly
  // declared dead.
  bool MeetsTargets() const;
};
GossipMeasurements MeasureGossip(std::uint64_t seed, std::size_t members, Duration stress_duration);

}  // namespace holdfast::sim
