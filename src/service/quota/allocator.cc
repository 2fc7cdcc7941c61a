#include "service/quota/allocator.h"

#include <algorithm>

#include "common/base/check.h"

namespace holdfast::quota {
namespace {

// The part of the agent at `place` of `agents` that share equally.
MilliTokens EqualPart(MilliTokens share, std::size_t agents, std::size_t place) {
  return share / agents + (place < share % agents ? 1 : 0);
}

MilliTokens Scaled(MilliTokens floor, Wide floors, MilliTokens total) {
  return floors <= total ? floor : static_cast<MilliTokens>(Wide{total} * floor / floors);
}

// It has nothing left to live on.
bool IsDry(const Agent& agent) {
  return agent.denied && agent.balance <= agent.acknowledged.burst / 4;
}

// Its tokens lie idle.
bool IsIdle(const Agent& agent) {
  return !agent.denied && agent.balance >= agent.acknowledged.burst / 2;
}

// A cost that has its burst should find it full well before its turn is over.
MilliTokens DemandOfCost(const Agent& agent) {
  const MilliTokens cost = agent.waiting.cost();
  return agent.acknowledged.burst >= cost ? cost / 5 : 0;
}

Patience PatienceOf(const Agent& agent, MilliTokens rate) {
  if (agent.denied) {
    return Patience::kLittle;
  }
  const bool lives_on_rate = agent.demand.PerSecond(true) <= rate + rate / 20;
  return lives_on_rate && IsIdle(agent) ? Patience::kMuch : Patience::kUsual;
}

}  // namespace

MilliTokens LargestCost(const Pool& pool, std::size_t region) {
  MilliTokens others = 0;
  for (std::size_t i = 0; i < pool.regions.size(); ++i) {
    others += i == region ? 0 : pool.regions[i].floor.burst;
  }
  return pool.size.burst - std::min(others, pool.size.burst);
}

const std::vector<Offer>& Allocator::Allocate(const Pool& pool) {
  offers_.clear();
  if (!pool.agents.empty()) {
    SumUp(pool);
    ShareRate(pool);
    WeighBursts(pool);
    SplitRegions(pool);
    ShareBurst(ServeCosts(pool));
    MakeOffers(pool);
  }
  return offers_;
}

void Allocator::SumUp(const Pool& pool) {
  Wide rate_floors = 0;
  Wide burst_floors = 0;
  for (const Region& region : pool.regions) {
    rate_floors += region.floor.rate;
    burst_floors += region.floor.burst;
  }
  regions_.clear();
  for (const Region& region : pool.regions) {
    regions_.emplace_back().floor = {Scaled(region.floor.rate, rate_floors, pool.size.rate),
                                     Scaled(region.floor.burst, burst_floors, pool.size.burst)};
  }
  Wide demand = 0;
  bool denied = false;
  dry_ = false;
  // Slow estimates are for times in which there is enough for all.
  for (const Agent& agent : pool.agents) {
    demand += agent.demand.PerSecond(false);
    denied = denied || agent.denied;
    dry_ = dry_ || IsDry(agent);
  }
  const bool contended = denied || demand > pool.size.rate;
  for (const Agent& agent : pool.agents) {
    HF_CHECK(agent.region < regions_.size(), "an agent of a region of the pool");
    RegionPlan& region = regions_[agent.region];
    ++region.agents;
    region.demand += agent.demand.PerSecond(contended) + DemandOfCost(agent);
    region.demand = std::min(region.demand, pool.size.rate);
    if (!dry_ || !IsIdle(agent)) {
      region.peak += std::min(pool.size.burst, agent.peak);
    }
  }
}

void Allocator::ShareRate(const Pool& pool) {
  claims_.clear();
  for (std::size_t i = 0; i < regions_.size(); ++i) {
    const MilliTokens floor = regions_[i].floor.rate;
    claims_.push_back({pool.regions[i].weight, floor, std::max(floor, regions_[i].demand)});
  }
  fair_share_.Divide(pool.size.rate, claims_);
  pressed_ = false;
  for (std::size_t i = 0; i < regions_.size(); ++i) {
    pressed_ = pressed_ || claims_[i].share < regions_[i].demand;
  }
  // What demand leaves is headroom of a quarter, and what that leaves lets idle regions start.
  for (const bool headroom : {true, false}) {
    if (pressed_) {
      break;
    }
    for (std::size_t i = 0; i < regions_.size(); ++i) {
      Claim& claim = claims_[i];
      claim.least = claim.share;
      if (regions_[i].agents > 0) {
        const MilliTokens demand = regions_[i].demand;
        claim.most = std::max(claim.share, headroom ? demand + demand / 4 : pool.size.rate);
      }
    }
    fair_share_.Divide(pool.size.rate, claims_);
  }
  for (std::size_t i = 0; i < regions_.size(); ++i) {
    regions_[i].rate = claims_[i].share;
  }
}

void Allocator::WeighBursts(const Pool& pool) {
  MilliTokens rates = 0;
  MilliTokens peaks = 0;
  std::size_t present = 0;
  for (const RegionPlan& region : regions_) {
    if (region.agents > 0) {
      rates += region.rate;
      peaks += region.peak;
      ++present;
    }
  }
  // Half by rate, half by peak. Peaks that are nothing to this pool say nothing: then all get the
  // same.
  const MilliTokens half = pool.size.burst / 2;
  const MilliTokens whole = std::max({peaks, pool.size.burst / 20, MilliTokens{1}});
  const MilliTokens same = Portion(half, whole - peaks, whole) / present;
  for (RegionPlan& region : regions_) {
    const MilliTokens by_rate = rates > 0 ? Portion(half, region.rate, rates) : half / present;
    region.burst = by_rate + Portion(half, region.peak, whole) + same;
  }
}

void Allocator::SplitRegions(const Pool& pool) {
  agents_.clear();
  for (const Agent& agent : pool.agents) {
    RegionPlan& region = regions_[agent.region];
    const auto part = [&](MilliTokens share) {
      return EqualPart(share, region.agents, region.served);
    };
    agents_.push_back({{part(region.floor.rate), part(region.floor.burst)},
                       {part(region.rate), part(region.burst)}});
    ++region.served;
  }
}

MilliTokens Allocator::ServeCosts(const Pool& pool) {
  MilliTokens left = pool.size.burst;
  for (const RegionPlan& region : regions_) {
    left -= region.floor.burst;
  }
  line_.clear();
  for (std::size_t i = 0; i < pool.agents.size(); ++i) {
    if (pool.agents[i].waiting.cost() > agents_[i].least.burst) {
      line_.push_back(i);
    }
  }
  std::sort(line_.begin(), line_.end(), [&](std::size_t a, std::size_t b) {
    const Timestamp since_a = pool.agents[a].waiting.since();
    const Timestamp since_b = pool.agents[b].waiting.since();
    return since_a != since_b ? since_a < since_b : a < b;
  });
  for (const std::size_t i : line_) {
    const MilliTokens more = pool.agents[i].waiting.cost() - agents_[i].least.burst;
    if (more <= left) {
      agents_[i].least.burst += more;
      left -= more;
    }
  }
  return left;
}

void Allocator::ShareBurst(MilliTokens left) {
  MilliTokens wanted = 0;
  for (const AgentPlan& plan : agents_) {
    wanted += plan.target.burst - std::min(plan.target.burst, plan.least.burst);
  }
  for (AgentPlan& plan : agents_) {
    const MilliTokens more = plan.target.burst - std::min(plan.target.burst, plan.least.burst);
    plan.target.burst = plan.least.burst + (wanted > 0 ? Portion(left, more, wanted) : 0);
  }
}

void Allocator::MakeOffers(const Pool& pool) {
  rates_.clear();
  bursts_.clear();
  for (std::size_t i = 0; i < pool.agents.size(); ++i) {
    const Agent& agent = pool.agents[i];
    const AgentPlan& plan = agents_[i];
    const QuotaSize expected = agent.offered.value_or(agent.acknowledged);
    const bool open = agent.offered.has_value();
    const Patience patience = PatienceOf(agent, expected.rate);
    const RegionPlan& region = regions_[agent.region];
    // Even a little less than it could have would be denied for ever.
    const bool needlessly = agent.denied && region.rate >= region.demand;
    rates_.push_back({agent.acknowledged.rate, expected.rate, plan.target.rate, open,
                      needlessly || expected.rate < plan.least.rate ? Patience::kNone : patience});
    // While tokens are short, bursts go only to those that can use them.
    const Patience for_burst = agent.denied ? Patience::kUsual
                               : pressed_   ? Patience::kEndless
                                            : patience;
    bursts_.push_back({agent.acknowledged.burst, expected.burst, plan.target.burst, open,
                       expected.burst < plan.least.burst ? Patience::kNone : for_burst});
  }
  settlement_.Settle(pool.size.rate, pool.free.rate, rates_);
  settlement_.Settle(pool.size.burst, pool.free.burst, bursts_);

  credits_.assign(pool.agents.size(), 0);
  MilliTokens pot = pool.pot;
  for (const std::size_t i : settlement_.growing()) {
    credits_[i] = std::min(bursts_[i].next - bursts_[i].acknowledged, pot);
    pot -= credits_[i];
  }
  for (std::size_t i = 0; i < pool.agents.size(); ++i) {
    const QuotaSize next{rates_[i].next, bursts_[i].next};
    if (!pool.agents[i].offered && next != pool.agents[i].acknowledged) {
      offers_.push_back({i, next, credits_[i]});
    }
  }
}

}  // namespace holdfast::quota
