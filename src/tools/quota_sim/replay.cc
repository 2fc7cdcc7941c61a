// Feeds a demand file to the quota simulator second by second, and searches for a sufficient rate.
#include "tools/quota_sim/replay.h"

#include <algorithm>
#include <array>
#include <numeric>

#include "common/base/check.h"
#include "service/quota/fair_share.h"
#include "tools/quota_sim/simulation.h"

namespace holdfast::quota_sim {
namespace {

constexpr std::uint32_t kPointsMax = 1000;
constexpr Duration kWarmUp = Seconds(30);
constexpr MilliTokens kWarmUpDivisor = 10;  // The warm-up load is 1/N of the rate.

// Runs the pool against the demand, one second at a time.
class Player {
 public:
  Player(const core::PoolSpec& spec, const Demand& demand)
      : demand_(demand), run_(OptionsOf(spec)), row_(demand.rows.begin()) {
    for (const std::string& name : demand.regions) {
      const auto found = std::find_if(spec.regions.begin(), spec.regions.end(),
                                      [&](const core::PoolRegion& r) { return r.name == name; });
      HF_CHECK(found != spec.regions.end(), "the demand names a region that the pool lacks");
      pool_region_.push_back(static_cast<std::size_t>(found - spec.regions.begin()));
    }
    WarmUp(spec.limit.rate);
    before_.resize(spec.regions.size());
    Measure();
  }

  // Runs the next second, and returns each region's requested and admitted tokens.
  const std::vector<Counts>& Next() {
    ClearLoads();
    for (; row_ != demand_.rows.end() && row_->second == second_; ++row_) {
      run_.agent(pool_region_[row_->region]).SetLoad(row_->requests, kOneToken);
    }
    ++second_;
    run_.Run(Seconds(1));
    return Measure();
  }
  MilliTokens rate(std::size_t region) const { return run_.size(region).rate; }

 private:
  static Options OptionsOf(const core::PoolSpec& spec) {
    Options options;
    options.spec = spec;
    return options;
  }
  void ClearLoads() {
    for (std::size_t i = 0; i < before_.size(); ++i) {
      run_.agent(i).SetLoad(0, kOneToken);
    }
  }
  // A lease needs a first request. So a light load runs before the file begins, split among the
  // regions like the file's total. It leaves the burst full.
  void WarmUp(MilliTokens rate) {
    std::vector<MilliTokens> asked(demand_.regions.size());
    for (const Demand::Row& row : demand_.rows) {
      asked[row.region] += row.requests;
    }
    const MilliTokens all =
        std::max<MilliTokens>(std::accumulate(asked.begin(), asked.end(), MilliTokens{0}), 1);
    for (std::size_t i = 0; i < asked.size(); ++i) {
      run_.agent(pool_region_[i])
          .SetLoad(quota::Portion(rate / kWarmUpDivisor, asked[i], all) + 1, 1);
    }
    run_.Run(kWarmUp);
  }
  const std::vector<Counts>& Measure() {
    passed_.resize(before_.size());
    for (std::size_t i = 0; i < before_.size(); ++i) {
      const Counts now = run_.agent(i).counts();
      passed_[i] = {now.asked - before_[i].asked, now.admitted - before_[i].admitted, 0};
      before_[i] = now;
    }
    return passed_;
  }

  const Demand& demand_;
  Simulation run_;
  std::vector<Demand::Row>::const_iterator row_;
  std::vector<std::size_t> pool_region_;  // The pool's index for each region of the demand.
  std::vector<Counts> before_;
  std::vector<Counts> passed_;
  std::uint32_t second_ = 0;
};

MilliTokens Refilled(MilliTokens level, QuotaSize size, std::uint32_t seconds) {
  const bool full = seconds > 0 && size.rate > (size.burst - level) / seconds;
  return full ? size.burst : level + size.rate * seconds;
}

// Returns what a single bucket for all regions would refuse, which is a lower bound for any split.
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

bool RefusesAtMost(MilliTokens allowed, const core::PoolSpec& spec, const Demand& demand) {
  Player player(spec, demand);
  MilliTokens refused = 0;
  for (std::uint32_t second = 0; second < demand.seconds && refused <= allowed; ++second) {
    for (const Counts& passed : player.Next()) {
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

Replay Play(const core::PoolSpec& spec, const Demand& demand) {
  const std::size_t regions = spec.regions.size();
  Player player(spec, demand);
  Replay replay(regions, demand.seconds);
  for (std::uint32_t second = 0; second < demand.seconds; ++second) {
    const std::vector<Counts>& passed = player.Next();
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
  return replay;
}

std::optional<MilliTokens> FindRate(const core::PoolSpec& spec, const Demand& demand,
                                    std::uint32_t thousandths) {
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
    if (RefusesAtMost(allowed, other, demand)) {
      return other.limit.rate;
    }
  }
  return std::nullopt;
}

}  // namespace holdfast::quota_sim
