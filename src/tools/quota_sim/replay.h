// Replays recorded demand against a simulated pool, for `holdfast quota simulate`. It shows how
// much each region would refuse, and which rate would be enough.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "service/core/quota/messages.h"
#include "tools/quota_sim/demand_file.h"
#include "tools/quota_sim/demand_player.h"

namespace holdfast::quota_sim {

// The totals of one region, or of all regions together.
struct ReplayTotals {
  MilliTokens asked = 0;
  // The admitted tokens. Shadow mode would admit the refused ones too.
  MilliTokens admitted = 0;
  MilliTokens worst_refused = 0;  // The most refused within one second.
  std::uint32_t worst_second = 0;
  std::uint32_t longest = 0;  // The longest run of seconds that each had refusals.
  std::uint32_t longest_from = 0;
  // The latest run of seconds with refusals is [run_begin, run_end).
  std::uint32_t run_begin = 0;
  std::uint32_t run_end = 0;

  MilliTokens refused() const { return asked - admitted; }
  // Adds the totals of one second. Seconds must rise, and those without demand may be omitted.
  void AddSecond(std::uint32_t second, MilliTokens second_asked, MilliTokens second_admitted);
};

// One region's sums over `point_seconds` seconds, for the plot.
struct Point {
  MilliTokens asked = 0;
  MilliTokens admitted = 0;
  MilliTokens leased = 0;  // The tokens that the leased rate provided.
};

struct Replay {
  Replay() = default;
  // Creates empty totals and points for a demand of this length.
  Replay(std::size_t region_count, std::uint32_t seconds);

  ReplayTotals all;
  std::vector<ReplayTotals> regions;  // In the order of the pool's regions.
  std::uint32_t point_seconds = 1;
  std::vector<std::vector<Point>> points;  // At most 1,000 points for each region.
  std::uint64_t commands = 0;  // The log entries that the agents and the coordinator caused.
};

// Replays the demand. The pool must be valid and must list every region of the demand. It starts
// with leases in place and a full burst.
Replay Play(const core::PoolSpec& spec, const Demand& demand, const Conditions& conditions = {});

// Returns what a single bucket for all regions would refuse, which is a lower bound for any split.
MilliTokens RefusedByOneBucket(const Demand& demand, QuotaSize size);

// Returns the lowest round rate at which the pool refuses at most `thousandths` of the demand.
// Returns nothing if even four times the rate that a single bucket would need is too low, which
// means that the burst or the regions are the obstacle. Partitions are left out, since no rate
// makes up for them.
std::optional<MilliTokens> FindRate(const core::PoolSpec& spec, const Demand& demand,
                                    std::uint32_t thousandths, Conditions conditions = {});

// What a plot says about the limit.
struct PlotLabels {
  std::string limit;                 // The limit in words.
  std::vector<std::string> regions;  // In the order of Replay::regions.
  // The rate of a leased pool. Without it, the plot shows neither this rate nor the leases.
  std::optional<MilliTokens> leased_rate{};
};

// These draw the replay as SVG.
std::string ToPlot(const PlotLabels& labels, const Demand& demand, const Replay& replay);
std::string ToPlot(const core::PoolSpec& spec, const Demand& demand, const Replay& replay);

}  // namespace holdfast::quota_sim
