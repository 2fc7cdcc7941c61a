// Feeds a demand file to the quota simulator, one second at a time. The file's keys name the agents
// of each region.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "service/core/quota/messages.h"
#include "tools/quota_sim/demand_file.h"
#include "tools/quota_sim/simulation.h"

namespace holdfast::quota_sim {

// A time in which the agents of a region cannot reach the service, counted from the first row.
struct Partition {
  std::string region;
  Duration begin{};
  Duration end{};
};

// What a replay depends on besides the pool and the demand.
struct Conditions {
  Duration round_trip = 2 * Link{}.delay;  // Between each agent and the service.
  std::vector<Partition> partitions{};     // They take effect at whole seconds.
  // With a seed, the requests of a second arrive at random times within it, and otherwise evenly.
  std::optional<std::uint64_t> seed{};
};

// Returns how many agents a replay of the demand has. A region without rows has one.
std::size_t CountAgents(const core::PoolSpec& spec, const Demand& demand);

class DemandPlayer {
 public:
  // The pool must be valid and must list every region of the demand. It starts with leases in place
  // and a full burst. All arguments must outlive the player.
  DemandPlayer(const core::PoolSpec& spec, const Demand& demand, const Conditions& conditions);

  // Returns each region's requested and admitted tokens in that second.
  std::vector<Counts> PlayNextSecond();
  // Returns the rate that the agents of a region have leased now.
  MilliTokens rate(std::size_t region) const;
  // Returns the commands in the service's log since the first second began.
  std::uint64_t commands() const { return run_.commands() - commands_before_; }

 private:
  // A region of the pool, and a key of the demand.
  using AgentName = std::pair<std::size_t, std::uint32_t>;

  std::size_t AgentOf(const Demand::Row& row) const;
  void WarmUp();
  void ApplyPartitions();
  void PlayAtRandomTimes(std::vector<MilliTokens> requests);
  // Returns each region's counts since the last call.
  std::vector<Counts> TakeCounts();

  const core::PoolSpec& spec_;
  const Demand& demand_;
  const Conditions& conditions_;
  const std::vector<std::size_t> pool_regions_;  // The pool's index for each region of the demand.
  const std::vector<AgentName> agents_;          // Sorted, which is the simulation's order.
  Simulation run_;
  std::mt19937_64 random_;
  std::vector<Demand::Row>::const_iterator row_;
  std::vector<Counts> counted_;  // Each agent's totals at the last TakeCounts().
  std::uint64_t commands_before_ = 0;
  std::uint32_t second_ = 0;
};

}  // namespace holdfast::quota_sim
