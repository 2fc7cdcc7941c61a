// Replays recorded demand against a central pool or a local limit, for `holdfast quota simulate`.
// The buckets are those of core::LimitMeter, as in the service and the agent.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "holdfast/result.h"
#include "service/core/central/limit_spec.h"
#include "tools/quota_sim/demand_file.h"
#include "tools/quota_sim/replay.h"

namespace holdfast::cli {

// Only seconds with demand take time to replay, so a file may span about ten years.
inline constexpr std::uint32_t kLimitReplaySecondsMax = 320'000'000;

struct SimulatedLimit {
  core::LimitSpec spec;     // It must pass core::Check().
  bool per_region = false;  // Each region has its own buckets, like the agent of a local limit.
};

struct KeyTotals {
  std::uint32_t key = 0;  // An index into Demand::keys.
  MilliTokens asked = 0;
  MilliTokens refused = 0;
};

struct LimitReplay {
  quota_sim::Replay replay;             // Its regions are those of the demand.
  std::vector<KeyTotals> refused_keys;  // The keys that had a refusal, most refused first.
};

// A window takes the demand's seconds as Unix time. Returns an error if they are out of its range.
Status CheckTimes(const SimulatedLimit& limit, const quota_sim::Demand& demand);

// Replays demand that has passed CheckTimes(). All buckets start full, and the requests of a bucket
// arrive evenly within their second.
LimitReplay PlayLimit(const SimulatedLimit& limit, const quota_sim::Demand& demand);

// Returns the lowest round number of tokens per period or window at which the limit refuses at most
// `thousandths` of the demand. The burst stays the same. Returns nothing if no number is enough.
std::optional<MilliTokens> FindTokens(const SimulatedLimit& limit, const quota_sim::Demand& demand,
                                      std::uint32_t thousandths);

}  // namespace holdfast::cli
