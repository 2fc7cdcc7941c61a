// Tracks the demand for each pool, and translates between the replicated state and the allocator.
#include "service/quota/coordinator.h"

#include <algorithm>

namespace holdfast::quota {
namespace {

constexpr std::size_t kRememberedAgentsMax = 10'000;
constexpr std::size_t kUnavailablePoolsPerAgentMax = 10'000;

// Returns the index of the named region, or regions.size() if the pool has no such region.
std::size_t FindRegion(const std::vector<core::PoolRegion>& regions, const std::string& name) {
  const auto found = std::find_if(regions.begin(), regions.end(),
                                  [&](const core::PoolRegion& r) { return r.name == name; });
  return static_cast<std::size_t>(found - regions.begin());
}

std::vector<Region> MakeAllocatorRegions(const core::PoolSpec& spec) {
  std::vector<Region> regions;
  for (const core::PoolRegion& region : spec.regions) {
    regions.push_back({region.weight, region.floor});
  }
  return regions;
}

}  // namespace

std::vector<PoolChange> FindPoolChanges(const core::Batch& batch, const core::Applied& applied) {
  std::vector<PoolChange> changes;
  for (const core::Event& event : applied.events) {
    if (event.kind == core::QuotaMessages::kFreed) {
      changes.push_back({event.name_space, event.resource, event.owner});
    }
  }
  for (const core::Command& command : batch.commands) {
    if (const auto* set = std::get_if<core::SetPool>(&command.body)) {
      changes.push_back({command.name_space, set->pool, {}, /*defined=*/true});
    } else if (const auto* drop = std::get_if<core::DropPool>(&command.body)) {
      changes.push_back({command.name_space, drop->pool, {}});
    } else if (const auto* renew = std::get_if<core::RenewQuota>(&command.body)) {
      for (const core::QuotaReceipt& receipt : renew->receipts) {
        changes.push_back({command.name_space, receipt.pool, {}});
      }
    }
  }
  return changes;
}

std::vector<std::shared_ptr<const core::AgentReport>> FindReports(const core::Applied& applied) {
  std::vector<std::shared_ptr<const core::AgentReport>> reports;
  for (const core::Outcome& outcome : applied.outcomes) {
    const auto* renewed = std::get_if<core::QuotaRenewed>(&outcome);
    if (renewed != nullptr && renewed->report != nullptr) {
      reports.push_back(renewed->report);
    }
  }
  return reports;
}

void Coordinator::RecordDemand(const std::string& name_space, const std::string& agent,
                               const std::string& region, const std::vector<DemandReport>& reports,
                               Timestamp now) {
  // The pools that the previous report listed and this one omits.
  std::set<std::string> omitted;
  if (auto before = reported_pools_.extract(Key(name_space, agent)); !before.empty()) {
    omitted = std::move(before.mapped());
  }
  // Agents that have left without a lease would stay forever. Live ones soon report again.
  if (reported_pools_.size() >= kRememberedAgentsMax) {
    reported_pools_.clear();
  }
  const auto record = [&](const DemandReport& report) {
    Demand& demand = demands_[Key(name_space, report.pool)][agent];
    const bool same = demand.region == region && demand.last.HasSameDemand(report) &&
                      demand.estimate.PerSecond(false) == report.rate;
    demand.region = region;
    demand.last = report;
    demand.estimate.Update(report.rate, now - std::exchange(demand.reported_at, now),
                           kMilliTokensMax);
    if (!same || unsettled_pools_.contains(Key(name_space, report.pool))) {
      changed_pools_.emplace(name_space, report.pool);
    }
  };
  for (const DemandReport& report : reports) {
    record(report);
    omitted.erase(report.pool);
    // An agent forgets a returned pool, so its omission from the next report means nothing.
    if (report.returned) {
      SetUnavailable(name_space, agent, report.pool, std::nullopt);
    } else {
      reported_pools_[Key(name_space, agent)].insert(report.pool);
    }
  }
  for (const std::string& pool : omitted) {
    record({.pool = pool});
  }
}

void Coordinator::OnPoolChange(const PoolChange& change) {
  const Key key(change.name_space, change.pool);
  if (!change.departed_agent.empty()) {  // Forget the demand of the departed agent.
    reported_pools_.erase(Key(change.name_space, change.departed_agent));
    if (const auto known = demands_.find(key); known != demands_.end()) {
      known->second.erase(change.departed_agent);
    }
  }
  if (change.defined) {  // A stale reason would refuse the first request for the pool.
    for (auto& [agent, pools] : unavailable_) {
      if (agent.first == change.name_space) {
        pools.erase(change.pool);
      }
    }
  }
  changed_pools_.insert(key);
}

Coordinator::UnavailablePools Coordinator::GetUnavailablePools(const std::string& name_space,
                                                               const std::string& agent) const {
  const auto known = unavailable_.find(Key(name_space, agent));
  return known == unavailable_.end() ? UnavailablePools() : known->second;
}

void Coordinator::SetUnavailable(const std::string& name_space, const std::string& agent,
                                 const std::string& pool, std::optional<UnavailableReason> reason) {
  if (reason.has_value()) {
    // An agent without a lease disappears without notice, so the map is cleared when it gets too
    // large. Live agents repeat their requests.
    if (unavailable_.size() >= kRememberedAgentsMax) {
      unavailable_.clear();
    }
    UnavailablePools& pools = unavailable_[Key(name_space, agent)];
    if (pools.size() >= kUnavailablePoolsPerAgentMax && !pools.contains(pool)) {
      pools.clear();
    }
    pools[pool] = *reason;
  } else if (const auto known = unavailable_.find(Key(name_space, agent));
             known != unavailable_.end()) {
    known->second.erase(pool);
  }
}

std::vector<Usage> Coordinator::GetUsage(const std::string& name_space, const std::string& pool,
                                         Timestamp now) const {
  std::vector<Usage> usage;
  if (const auto known = demands_.find(Key(name_space, pool)); known != demands_.end()) {
    for (const auto& [agent, demand] : known->second) {
      const Duration ago = now - demand.reported_at;
      if (ago <= kForgetAfter) {
        usage.push_back({agent, demand.region, demand.last, ago});
      }
    }
  }
  return usage;
}

std::vector<core::DescribePool> Coordinator::TakePoolQueries(std::size_t at_most) {
  std::vector<core::DescribePool> queries;
  while (queries.size() < at_most && !changed_pools_.empty()) {
    const Key key = *changed_pools_.begin();
    changed_pools_.erase(changed_pools_.begin());
    queries.push_back({key.first, key.second});
  }
  return queries;
}

void Coordinator::OnQueryFailed(const core::DescribePool& query) {
  if (Key key(query.name_space, query.pool); demands_.contains(key)) {
    unsettled_pools_.insert(std::move(key));
  }
}

void Coordinator::AssumeDemands(const std::string& name_space, const core::PoolView& view,
                                Timestamp now) {
  Demands& demands = demands_[Key(name_space, view.pool)];
  for (const core::PoolLeaseView& lease : view.leases) {
    const auto [known, is_new] = demands.try_emplace(lease.agent);
    if (is_new) {
      const QuotaSize& size = lease.offered.size;
      Demand& demand = known->second;
      demand.region = lease.region;
      demand.estimate.Update(size.rate, Duration::zero(), kMilliTokensMax);
      demand.last = {.pool = view.pool, .rate = size.rate, .peak = size.rate};
      demand.reported_at = now;
      // If the agent's next report omits the pool, its demand drops to zero.
      reported_pools_[Key(name_space, lease.agent)].insert(view.pool);
    }
  }
}

Agent Coordinator::MakeAllocatorAgent(const core::PoolLeaseView& lease, const Demands& demands,
                                      std::size_t region) const {
  Agent agent;
  agent.region = region;
  agent.acknowledged = lease.lease.size;
  if (!lease.acknowledged) {
    agent.offered = lease.offered.size;
  }
  if (const auto known = demands.find(lease.agent); known != demands.end()) {
    const Demand& demand = known->second;
    agent.demand = demand.estimate;
    agent.peak = demand.last.peak;
    agent.waiting = demand.waiting;
    agent.balance = demand.last.balance;
    agent.denied = demand.last.denied;
    agent.admits = demand.last.rate > demand.last.refused && lease.lease.size.burst > 0;
  }
  return agent;
}

std::vector<core::PoolLeaseView> Coordinator::AppendWaitingAgents(
    const std::vector<core::PoolLeaseView>& leases, Demands& demands, Timestamp now) {
  std::vector<core::PoolLeaseView> all = leases;
  const auto has_lease = [&](const std::string& agent) {
    return std::any_of(leases.begin(), leases.end(),
                       [&](const core::PoolLeaseView& lease) { return lease.agent == agent; });
  };
  std::erase_if(demands, [&](const auto& entry) {
    const Demand& demand = entry.second;
    return (demand.last.returned || now - demand.reported_at > kForgetAfter) &&
           !has_lease(entry.first);
  });
  for (const auto& [agent, demand] : demands) {
    if (!has_lease(agent)) {
      all.push_back({.agent = agent, .region = demand.region, .lease = {}, .offered = {}});
    }
  }
  return all;
}

bool Coordinator::IsReturned(const core::PoolSpec& spec, std::size_t region, const Demands& demands,
                             const std::string& agent) {
  const auto known = demands.find(agent);
  return known != demands.end() && known->second.last.returned && spec.reserve == 0 &&
         spec.regions[region].floor == QuotaSize{};
}

std::optional<core::OfferQuota> Coordinator::DecideOffers(const std::string& name_space,
                                                          const core::PoolView& view,
                                                          Timestamp now) {
  const Key key(name_space, view.pool);
  unsettled_pools_.erase(key);
  if (!view.exists) {
    const auto reporters = demands_.extract(key);
    for (const auto& known : reporters.empty() ? Demands() : reporters.mapped()) {
      if (!known.second.last.returned) {
        SetUnavailable(name_space, known.first, view.pool, UnavailableReason::kUnknownPool);
      }
    }
    return std::nullopt;
  }
  AssumeDemands(name_space, view, now);
  Demands& demands = demands_[key];
  const std::vector<core::PoolLeaseView> leases = AppendWaitingAgents(view.leases, demands, now);

  const core::PoolSpec& spec = view.spec;
  std::vector<Agent> agents;
  std::vector<const core::PoolLeaseView*> agent_leases;
  core::OfferQuota offer{view.pool, {}};
  for (const core::PoolLeaseView& lease : leases) {
    const std::size_t region = FindRegion(spec.regions, lease.region);
    const bool unknown_region = region == spec.regions.size();
    SetUnavailable(
        name_space, lease.agent, view.pool,
        unknown_region ? std::optional(UnavailableReason::kUnknownRegion) : std::nullopt);
    if (unknown_region || IsReturned(spec, region, demands, lease.agent)) {
      offer.targets.push_back({lease.agent, {}, 0});
      continue;
    }
    if (const auto known = demands.find(lease.agent); known != demands.end()) {
      known->second.waiting.Update(known->second.last.largest_cost, lease.lease.size.burst, now,
                                   spec.lease);
    }
    agents.push_back(MakeAllocatorAgent(lease, demands, region));
    agent_leases.push_back(&lease);
  }
  AddTargets(view, agents, agent_leases, offer);
  if (demands.empty()) {
    demands_.erase(key);
  }
  if (offer.targets.empty()) {
    return std::nullopt;
  }
  unsettled_pools_.insert(key);
  return offer;
}

void Coordinator::AddTargets(const core::PoolView& view, const std::vector<Agent>& agents,
                             const std::vector<const core::PoolLeaseView*>& leases,
                             core::OfferQuota& offer) {
  const core::PoolSpec& spec = view.spec;
  std::vector<Region> regions = MakeAllocatorRegions(spec);
  std::vector<std::size_t> in_region(spec.regions.size());
  for (const Agent& agent : agents) {
    ++in_region[agent.region];
  }
  // Only a lease tells every kind of agent about shadow mode, and a lease of size 0 does not exist.
  // So an agent that waits for its turn (Q14) keeps the smallest possible rate.
  for (std::size_t i = 0; spec.shadow && i < regions.size(); ++i) {
    regions[i].floor.rate = std::max<MilliTokens>(regions[i].floor.rate, in_region[i]);
  }
  const MilliTokens reserves = spec.reserve * spec.regions.size();
  const MilliTokens funded = spec.funded ? std::min(reserves, spec.limit.burst) : 0;
  const QuotaSize size{spec.limit.rate, spec.limit.burst - funded};
  const bool within_limit = view.in_force.rate <= spec.limit.rate &&
                            view.in_force.burst <= spec.limit.burst + (spec.funded ? 0 : reserves);
  const std::vector<Offer>& offers =
      allocator_.Allocate({.size = size,
                           .free = within_limit ? view.free : QuotaSize{},
                           .pot = view.pot,
                           .regions = regions,
                           .agents = agents});
  auto next = offers.begin();
  for (std::size_t i = 0; i < agents.size(); ++i) {
    const bool offered = next != offers.end() && next->agent == i;
    const QuotaSize wanted = offered ? (next++)->size : leases[i]->lease.size;
    const MilliTokens reserve = spec.reserve / in_region[agents[i].region];
    if (offered || reserve != leases[i]->lease.reserve || spec.shadow != leases[i]->lease.shadow) {
      offer.targets.push_back({leases[i]->agent, wanted, reserve});
    }
  }
}

}  // namespace holdfast::quota
