// A demand file against a pool that does not exist yet: who would be refused how much, and which
// rate would be enough.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "service/core/quota/messages.h"
#include "tools/quota_sim/demand_file.h"

namespace holdfast::rehearsal {

// Of one region, or of all together.
struct Served {
  MilliTokens asked = 0;
  MilliTokens admitted = 0;       // paid for; in shadow mode the others are let through
  MilliTokens worst_refused = 0;  // the most within a second
  std::uint32_t worst_second = 0;
  std::uint32_t longest = 0;  // seconds in a row, each with refusals
  std::uint32_t longest_from = 0;
  MilliTokens refused() const { return asked - admitted; }
};

// Of one region: sums over some seconds.
struct Point {
  MilliTokens asked = 0;
  MilliTokens admitted = 0;
  MilliTokens leased = 0;  // what the rate brought
};

struct Replay {
  Served all;
  std::vector<Served> regions;  // as in the pool
  std::uint32_t point_seconds = 1;
  std::vector<std::vector<Point>> points;  // by region: a thousand at most
};

// The pool must be valid and have all regions of the demand. It begins with its leases in equal
// parts and with a full burst; requests of a second come evenly within it.
Replay Play(const core::PoolSpec& spec, const Demand& demand);

// The lowest rate, in round numbers, at which the same pool refuses at most so many thousandths of
// the demand. Nothing: its burst or its regions are in the way, and four times what a single
// bucket would need is not enough.
std::optional<MilliTokens> FindRate(const core::PoolSpec& spec, const Demand& demand,
                                    std::uint32_t thousandths);

// As SVG.
std::string ToPlot(const core::PoolSpec& spec, const Demand& demand, const Replay& replay);

}  // namespace holdfast::rehearsal
