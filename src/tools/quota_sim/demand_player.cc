// Creates an agent for each region and key of a demand file, and turns its rows into their loads.
#include "tools/quota_sim/demand_player.h"

#include <algorithm>
#include <numeric>
#include <set>

#include "common/base/check.h"
#include "service/quota/fair_share.h"

namespace holdfast::quota_sim {
namespace {

constexpr Duration kWarmUp = Seconds(30);
constexpr MilliTokens kWarmUpDivisor = 10;  // The warm-up load is 1/N of the rate.
// Random arrivals are drawn for this many parts of a second.
constexpr std::uint32_t kSlices = 100;

using AgentNames = std::vector<std::pair<std::size_t, std::uint32_t>>;

std::vector<std::size_t> FindPoolRegions(const core::PoolSpec& spec, const Demand& demand) {
  std::vector<std::size_t> indexes;
  for (const std::string& name : demand.regions) {
    const auto found = std::ranges::find(spec.regions, name, &core::PoolRegion::name);
    HF_CHECK(found != spec.regions.end(), "the demand names a region that the pool lacks");
    indexes.push_back(static_cast<std::size_t>(found - spec.regions.begin()));
  }
  return indexes;
}

AgentNames ListAgents(const core::PoolSpec& spec, const Demand& demand) {
  const std::vector<std::size_t> pool_regions = FindPoolRegions(spec, demand);
  std::set<AgentNames::value_type> agents;
  for (const Demand::Row& row : demand.rows) {
    agents.insert({pool_regions[row.region], row.key});
  }
  for (std::size_t region = 0; region < spec.regions.size(); ++region) {
    if (std::ranges::count(pool_regions, region) == 0) {
      agents.insert({region, 0});
    }
  }
  return {agents.begin(), agents.end()};
}

Options MakeOptions(const core::PoolSpec& spec, const AgentNames& agents,
                    const Conditions& conditions) {
  Options options;
  options.spec = spec;
  options.agents.resize(spec.regions.size());
  for (const auto& [region, key] : agents) {
    ++options.agents[region];
  }
  options.link.delay = conditions.round_trip / 2;
  options.seed = conditions.seed.value_or(options.seed);
  return options;
}

}  // namespace

std::size_t CountAgents(const core::PoolSpec& spec, const Demand& demand) {
  return ListAgents(spec, demand).size();
}

DemandPlayer::DemandPlayer(const core::PoolSpec& spec, const Demand& demand,
                           const Conditions& conditions)
    : spec_(spec),
      demand_(demand),
      conditions_(conditions),
      pool_regions_(FindPoolRegions(spec, demand)),
      agents_(ListAgents(spec, demand)),
      run_(MakeOptions(spec, agents_, conditions)),
      random_(conditions.seed.value_or(0)),
      row_(demand.rows.begin()),
      counted_(agents_.size()) {
  WarmUp();
  TakeCounts();
  commands_before_ = run_.commands();
}

std::size_t DemandPlayer::AgentOf(const Demand::Row& row) const {
  const AgentName name(pool_regions_[row.region], row.key);
  return static_cast<std::size_t>(std::ranges::lower_bound(agents_, name) - agents_.begin());
}

// A lease needs a first request. So a light load runs before the file begins, split among the
// agents like the file's total. It leaves the burst full.
void DemandPlayer::WarmUp() {
  std::vector<MilliTokens> asked(agents_.size());
  for (const Demand::Row& row : demand_.rows) {
    asked[AgentOf(row)] += row.requests;
  }
  const MilliTokens all =
      std::max<MilliTokens>(std::accumulate(asked.begin(), asked.end(), MilliTokens{0}), 1);
  for (std::size_t i = 0; i < asked.size(); ++i) {
    if (std::ranges::count(pool_regions_, agents_[i].first) > 0) {
      const MilliTokens load = quota::Portion(spec_.limit.rate / kWarmUpDivisor, asked[i], all);
      run_.agent(i).SetLoad(load + 1, 1);
    }
  }
  run_.Run(kWarmUp);
}

std::vector<Counts> DemandPlayer::PlayNextSecond() {
  ApplyPartitions();
  std::vector<MilliTokens> requests(agents_.size());
  for (; row_ != demand_.rows.end() && row_->second == second_; ++row_) {
    requests[AgentOf(*row_)] = row_->requests;
  }
  ++second_;
  if (conditions_.seed.has_value()) {
    PlayAtRandomTimes(std::move(requests));
  } else {
    for (std::size_t i = 0; i < agents_.size(); ++i) {
      run_.agent(i).SetLoad(requests[i], kOneToken);
    }
    run_.Run(Seconds(1));
  }
  return TakeCounts();
}

void DemandPlayer::ApplyPartitions() {
  const Duration now = Seconds(second_);
  for (std::size_t i = 0; i < agents_.size(); ++i) {
    run_.link(i).cut = std::ranges::any_of(conditions_.partitions, [&](const Partition& partition) {
      return partition.region == spec_.regions[agents_[i].first].name && partition.begin <= now &&
             now < partition.end;
    });
  }
}

// Each request that is left falls into any of the remaining slices with the same probability. The
// last slice also takes a fraction of a request.
void DemandPlayer::PlayAtRandomTimes(std::vector<MilliTokens> requests) {
  for (std::uint32_t slices = kSlices; slices > 0; --slices) {
    for (std::size_t i = 0; i < agents_.size(); ++i) {
      std::binomial_distribution<MilliTokens> count(requests[i] / kOneToken, 1.0 / slices);
      const MilliTokens arriving = slices == 1 ? requests[i] : count(random_) * kOneToken;
      requests[i] -= arriving;
      run_.agent(i).SetLoad(arriving * kSlices, kOneToken);
    }
    run_.Run(Duration(Seconds(1)) / kSlices);
  }
}

std::vector<Counts> DemandPlayer::TakeCounts() {
  std::vector<Counts> regions(spec_.regions.size());
  for (std::size_t i = 0; i < agents_.size(); ++i) {
    const Counts before = std::exchange(counted_[i], run_.agent(i).counts());
    Counts& region = regions[agents_[i].first];
    region.asked += counted_[i].asked - before.asked;
    region.admitted += counted_[i].admitted - before.admitted;
  }
  return regions;
}

MilliTokens DemandPlayer::rate(std::size_t region) const {
  MilliTokens sum = 0;
  for (std::size_t i = 0; i < agents_.size(); ++i) {
    sum += agents_[i].first == region ? run_.size(i).rate : 0;
  }
  return sum;
}

}  // namespace holdfast::quota_sim
