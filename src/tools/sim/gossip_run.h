// Simulated gossip: a small company under faults from a seed, and the figures of a large one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "common/base/time.h"
#include "tools/sim/run.h"

namespace holdfast::sim {

// Members die, come back with and without their files, stall and are cut apart, while the key is
// changed. No belief may go back to an older incarnation, nobody may be dead who was within reach,
// and in the end all must agree. Adds what happened to `result`.
void AddGossipLife(const RunOptions& options, RunResult& result);

// In three regions that are 150 ms apart and back. Times are until every member knows; nothing:
// that did not happen within a minute.
struct GossipFigures {
  // Bytes that a member sends in a second while nothing changes: the mean, and the most of any.
  std::uint64_t quiet_bytes = 0;
  std::uint64_t quiet_bytes_max = 0;
  std::optional<Duration> new_member;
  std::optional<Duration> dead_member;
  // With 5 % of the datagrams lost, and each twentieth machine stalled half of the time, for up to
  // 2 s on end.
  std::uint64_t false_suspicions = 0;
  std::uint64_t false_deaths = 0;
  std::uint64_t troubled_bytes = 0;
  // All start anew within two seconds without their files, but for a tenth that has them for dead.
  std::optional<Duration> mass_restart;

  bool AreReached() const;
};
GossipFigures MeasureGossip(std::uint64_t seed, std::size_t members, Duration troubled_for);

}  // namespace holdfast::sim
