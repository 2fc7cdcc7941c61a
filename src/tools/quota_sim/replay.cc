// Sums up what the simulated pool admits of a demand file, and searches for a sufficient rate.
#include "tools/quota_sim/replay.h"

#include <algorithm>
#include <array>

namespace holdfast::quota_sim {
namespace {

constexpr std::uint32_t kPointsMax = 1000;

MilliTokens Refilled(MilliTokens level, QuotaSize size, std::uint32_t seconds) {
  const bool full = seconds > 0 && size.rate > (size.burst - level) / seconds;
  return full ? size.burst : level + size.rate * seconds;
}

bool RefusesAtMost(MilliTokens allowed, const core::PoolSpec& spec, const Demand& demand,
                   const Conditions& conditions) {
  DemandPlayer player(spec, demand, conditions);
  MilliTokens refused = 0;
  for (std::uint32_t second = 0; second < demand.seconds && refused <= allowed; ++second) {
    for (const Counts& passed : player.PlayNextSecond()) {
      refused += passed.refused();
    }
  }
  return refused <= allowed;
}

// Rounds up to three significant digits, so that the rate is easy to type.
MilliTokens RoundedUp(MilliTokens rate) {
  MilliTokens step = 1;
  while (rate / step >= 1000) {
    step *= 10;
  }
  return (rate + step - 1) / step * step;
}

}  // namespace

void ReplayTotals::AddSecond(std::uint32_t second, MilliTokens second_asked,
                             MilliTokens second_admitted) {
  asked += second_asked;
  admitted += second_admitted;
  if (second_admitted == second_asked) {
    return;
  }
  if (second_asked - second_admitted > worst_refused) {
    worst_refused = second_asked - second_admitted;
    worst_second = second;
  }
  run_begin = run_end == second ? run_begin : second;
  run_end = second + 1;
  if (run_end - run_begin > longest) {
    longest = run_end - run_begin;
    longest_from = run_begin;
  }
}

Replay::Replay(std::size_t region_count, std::uint32_t seconds)
    : regions(region_count),
      point_seconds((seconds + kPointsMax - 1) / kPointsMax),
      points(region_count, std::vector<Point>((seconds + point_seconds - 1) / point_seconds)) {}

Replay Play(const core::PoolSpec& spec, const Demand& demand, const Conditions& conditions) {
  const std::size_t regions = spec.regions.size();
  DemandPlayer player(spec, demand, conditions);
  Replay replay(regions, demand.seconds);
  for (std::uint32_t second = 0; second < demand.seconds; ++second) {
    const std::vector<Counts>& passed = player.PlayNextSecond();
    Counts all;
    for (std::size_t i = 0; i < regions; ++i) {
      replay.regions[i].AddSecond(second, passed[i].asked, passed[i].admitted);
      Point& point = replay.points[i][second / replay.point_seconds];
      point.asked += passed[i].asked;
      point.admitted += passed[i].admitted;
      point.leased += player.rate(i);
      all.asked += passed[i].asked;
      all.admitted += passed[i].admitted;
    }
    replay.all.AddSecond(second, all.asked, all.admitted);
  }
  replay.commands = player.commands();
  return replay;
}

MilliTokens RefusedByOneBucket(const Demand& demand, QuotaSize size) {
  MilliTokens level = size.burst;
  MilliTokens refused = 0;
  std::uint32_t next = 0;  // The next second to process.
  for (auto row = demand.rows.begin(); row != demand.rows.end();) {
    const std::uint32_t second = row->second;
    level = Refilled(level, size, second - next);
    MilliTokens asked = 0;
    for (; row != demand.rows.end() && row->second == second; ++row) {
      asked += row->requests;
    }
    const MilliTokens admitted = std::min(asked, level + size.rate);
    refused += asked - admitted;
    level = std::min(size.burst, level + size.rate - admitted);
    next = second + 1;
  }
  return refused;
}

std::optional<MilliTokens> FindRate(const core::PoolSpec& spec, const Demand& demand,
                                    std::uint32_t thousandths, Conditions conditions) {
  conditions.partitions.clear();
  MilliTokens all = 0;
  for (const Demand::Row& row : demand.rows) {
    all += row.requests;
  }
  const MilliTokens allowed = all / 1000 * thousandths;
  // Find the lowest rate that any pool with this burst could get by with.
  MilliTokens too_low = 0;
  MilliTokens enough = std::min(all, kMilliTokensMax);
  while (enough - too_low > 1) {
    const MilliTokens middle = too_low + (enough - too_low) / 2;
    const bool suffices = RefusedByOneBucket(demand, {middle, spec.limit.burst}) <= allowed;
    (suffices ? enough : too_low) = middle;
  }
  MilliTokens floors = 1;
  for (const core::PoolRegion& region : spec.regions) {
    floors += region.floor.rate;
  }
  core::PoolSpec other = spec;
  for (const MilliTokens percent : std::array<MilliTokens, 13>{100, 102, 105, 110, 115, 120, 130,
                                                               140, 150, 175, 200, 300, 400}) {
    const MilliTokens rate = std::max(enough, floors) * percent / 100;
    other.limit.rate = RoundedUp(std::min(rate, kMilliTokensMax));
    if (RefusesAtMost(allowed, other, demand, conditions)) {
      return other.limit.rate;
    }
  }
  return std::nullopt;
}

}  // namespace holdfast::quota_sim
