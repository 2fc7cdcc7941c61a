#include "service/quota/coordinator.h"

#include <algorithm>

namespace holdfast::quota {
namespace {

constexpr std::size_t kVainMax = 10'000;  // agents

// Its place among the regions of the pool; their number if it is none of them.
std::size_t PlaceOf(const std::vector<core::PoolRegion>& regions, const std::string& name) {
  const auto found = std::find_if(regions.begin(), regions.end(),
                                  [&](const core::PoolRegion& r) { return r.name == name; });
  return static_cast<std::size_t>(found - regions.begin());
}

}  // namespace

std::vector<News> NewsOf(const core::Batch& batch, const core::Applied& applied) {
  std::vector<News> news;
  for (const core::Event& event : applied.events) {
    if (event.kind == core::QuotaMessages::kFreed) {
      news.push_back({event.name_space, event.resource, event.owner});
    }
  }
  for (const core::Command& command : batch.commands) {
    if (const auto* set = std::get_if<core::SetPool>(&command.body)) {
      news.push_back({command.name_space, set->pool, {}});
    } else if (const auto* drop = std::get_if<core::DropPool>(&command.body)) {
      news.push_back({command.name_space, drop->pool, {}});
    } else if (const auto* renew = std::get_if<core::RenewQuota>(&command.body)) {
      for (const core::QuotaReceipt& receipt : renew->receipts) {
        news.push_back({command.name_space, receipt.pool, {}});
      }
    }
  }
  return news;
}

void Coordinator::Report(const std::string& name_space, const std::string& agent,
                         const std::string& region, const std::vector<DemandReport>& reports,
                         Timestamp now) {
  std::set<std::string> quiet;  // what it was asked for before
  if (auto before = asked_.extract(Key(name_space, agent)); !before.empty()) {
    quiet = std::move(before.mapped());
  }
  const auto note = [&](const DemandReport& report) {
    Demand& demand = demands_[Key(name_space, report.pool)][agent];
    const bool same = demand.region == region && demand.last.SaysTheSame(report) &&
                      demand.estimate.PerSecond(false) == report.rate;
    demand.region = region;
    demand.last = report;
    demand.estimate.Report(report.rate, now - std::exchange(demand.reported_at, now),
                           kMilliTokensMax);
    if (!same || unsettled_.contains(Key(name_space, report.pool))) {
      changed_.emplace(name_space, report.pool);
    }
  };
  for (const DemandReport& report : reports) {
    note(report);
    quiet.erase(report.pool);
    asked_[Key(name_space, agent)].insert(report.pool);
  }
  for (const std::string& pool : quiet) {
    note({.pool = pool});
  }
}

void Coordinator::Hear(const News& news) {
  const Key key(news.name_space, news.pool);
  if (!news.gone.empty()) {  // nothing is kept for it
    asked_.erase(Key(news.name_space, news.gone));
    if (const auto known = demands_.find(key); known != demands_.end()) {
      known->second.erase(news.gone);
    }
  }
  changed_.insert(key);
}

Coordinator::Vain Coordinator::VainFor(const std::string& name_space,
                                       const std::string& agent) const {
  const auto known = vain_.find(Key(name_space, agent));
  return known == vain_.end() ? Vain() : known->second;
}

void Coordinator::NoteVain(const std::string& name_space, const std::string& agent,
                           const std::string& pool, std::optional<bool> exists) {
  if (exists.has_value()) {
    // Agents that have gone without a lease say no farewell. Those that live ask again.
    if (vain_.size() >= kVainMax) {
      vain_.clear();
    }
    vain_[Key(name_space, agent)][pool] = *exists;
  } else if (const auto known = vain_.find(Key(name_space, agent)); known != vain_.end()) {
    known->second.erase(pool);
  }
}

std::vector<Usage> Coordinator::UsageOf(const std::string& name_space, const std::string& pool,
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

std::vector<core::DescribePool> Coordinator::Ask(std::size_t at_most) {
  std::vector<core::DescribePool> questions;
  while (questions.size() < at_most && !changed_.empty()) {
    const Key key = *changed_.begin();
    changed_.erase(changed_.begin());
    questions.push_back({key.first, key.second});
  }
  return questions;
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
      demand.estimate.Report(size.rate, Duration::zero(), kMilliTokensMax);
      demand.last = {.pool = view.pool, .rate = size.rate, .peak = size.burst};
      demand.reported_at = now;
      // If its next report does not name the pool, it wants nothing.
      asked_[Key(name_space, lease.agent)].insert(view.pool);
    }
  }
}

Agent Coordinator::AgentOf(const core::PoolLeaseView& lease, const Demands& demands,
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
  }
  return agent;
}

std::vector<core::PoolLeaseView> Coordinator::WithThoseWhoAsk(
    const std::vector<core::PoolLeaseView>& leases, Demands& demands, Timestamp now) {
  std::vector<core::PoolLeaseView> all = leases;
  const auto has_lease = [&](const std::string& agent) {
    return std::any_of(leases.begin(), leases.end(),
                       [&](const core::PoolLeaseView& lease) { return lease.agent == agent; });
  };
  std::erase_if(demands, [&](const auto& entry) {
    return now - entry.second.reported_at > kForgetAfter && !has_lease(entry.first);
  });
  for (const auto& [agent, demand] : demands) {
    if (!has_lease(agent)) {
      all.push_back({.agent = agent, .region = demand.region, .lease = {}, .offered = {}});
    }
  }
  return all;
}

std::optional<core::OfferQuota> Coordinator::Decide(const std::string& name_space,
                                                    const core::PoolView& view, Timestamp now) {
  const Key key(name_space, view.pool);
  unsettled_.erase(key);
  if (!view.exists) {
    const auto asked_by = demands_.extract(key);
    for (const auto& known : asked_by.empty() ? Demands() : asked_by.mapped()) {
      NoteVain(name_space, known.first, view.pool, false);
    }
    return std::nullopt;
  }
  AssumeDemands(name_space, view, now);
  Demands& demands = demands_[key];
  const std::vector<core::PoolLeaseView> leases = WithThoseWhoAsk(view.leases, demands, now);

  const core::PoolSpec& spec = view.spec;
  std::vector<Region> regions;
  for (const core::PoolRegion& region : spec.regions) {
    regions.push_back({region.weight, region.floor});
  }
  std::vector<Agent> agents;
  std::vector<const core::PoolLeaseView*> of_agent;
  std::vector<std::size_t> in_region(spec.regions.size());
  core::OfferQuota offer{view.pool, {}};
  for (const core::PoolLeaseView& lease : leases) {
    const std::size_t region = PlaceOf(spec.regions, lease.region);
    const bool elsewhere = region == spec.regions.size();
    NoteVain(name_space, lease.agent, view.pool, elsewhere ? std::optional(true) : std::nullopt);
    if (elsewhere) {
      offer.wishes.push_back({lease.agent, {}, 0});  // the pool has no such region any more
      continue;
    }
    if (const auto known = demands.find(lease.agent); known != demands.end()) {
      known->second.waiting.Report(known->second.last.largest_cost, lease.lease.size.burst, now,
                                   spec.lease);
    }
    ++in_region[region];
    agents.push_back(AgentOf(lease, demands, region));
    of_agent.push_back(&lease);
  }

  const MilliTokens reserves = spec.reserve * spec.regions.size();
  const MilliTokens funded = spec.funded ? std::min(reserves, spec.limit.burst) : 0;
  const QuotaSize size{spec.limit.rate, spec.limit.burst - funded};
  const bool settled = view.in_force.rate <= spec.limit.rate &&
                       view.in_force.burst <= spec.limit.burst + (spec.funded ? 0 : reserves);
  const std::vector<Offer>& offers = allocator_.Allocate({.size = size,
                                                          .free = settled ? view.free : QuotaSize{},
                                                          .pot = view.pot,
                                                          .regions = regions,
                                                          .agents = agents});
  auto next = offers.begin();
  for (std::size_t i = 0; i < agents.size(); ++i) {
    const bool offered = next != offers.end() && next->agent == i;
    const QuotaSize wanted = offered ? (next++)->size : of_agent[i]->lease.size;
    const MilliTokens reserve = spec.reserve / in_region[agents[i].region];
    if (offered || reserve != of_agent[i]->lease.reserve ||
        spec.shadow != of_agent[i]->lease.shadow) {
      offer.wishes.push_back({of_agent[i]->agent, wanted, reserve});
    }
  }
  if (offer.wishes.empty()) {
    return std::nullopt;
  }
  unsettled_.insert(key);
  return offer;
}

}  // namespace holdfast::quota
