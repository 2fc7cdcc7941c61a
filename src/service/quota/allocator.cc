// The steps of an allocation: sum up demand by region, share the rate, weigh the bursts, split each
// region among its agents, and turn the resulting targets into offers.
#include "service/quota/allocator.h"

#include <algorithm>

#include "common/base/check.h"

namespace holdfast::quota {
namespace {

// Splits `share` equally among `agents` and returns the part with the given index.
MilliTokens EqualPart(MilliTokens share, std::size_t agents, std::size_t index) {
  return share / agents + (index < share % agents ? 1 : 0);
}

MilliTokens ScaleFloor(MilliTokens floor, Wide floors, MilliTokens total) {
  return floors <= total ? floor : static_cast<MilliTokens>(Wide{total} * floor / floors);
}

bool IsStarved(const Agent& agent) {
  return agent.denied && agent.balance <= agent.acknowledged.burst / 4;
}

bool HasIdleTokens(const Agent& agent) {
  return !agent.denied && agent.balance >= agent.acknowledged.burst / 2;
}

// Returns the extra rate for an agent whose burst already fits its waiting cost, so that the bucket
// fills well before the cost loses its turn.
MilliTokens RateForWaitingCost(const Agent& agent) {
  const MilliTokens cost = agent.waiting.cost();
  return agent.acknowledged.burst >= cost ? cost / 5 : 0;
}

Tolerance ToleranceOf(const Agent& agent, MilliTokens rate) {
  if (agent.denied) {
    return Tolerance::kLow;
  }
  const bool lives_on_rate = agent.demand.PerSecond(true) <= rate + rate / 20;
  return lives_on_rate && HasIdleTokens(agent) ? Tolerance::kHigh : Tolerance::kNormal;
}

}  // namespace

const std::vector<Offer>& Allocator::Allocate(const Pool& pool) {
  offers_.clear();
  if (!pool.agents.empty()) {
    SumDemandByRegion(pool);
    ShareRate(pool);
    WeighBursts(pool);
    SplitRegions(pool);
    ShareBurst(ReserveBurstForLargeCosts(pool));
    MakeOffers(pool);
  }
  return offers_;
}

void Allocator::SumDemandByRegion(const Pool& pool) {
  Wide rate_floors = 0;
  Wide burst_floors = 0;
  for (const Region& region : pool.regions) {
    rate_floors += region.floor.rate;
    burst_floors += region.floor.burst;
  }
  regions_.clear();
  for (const Region& region : pool.regions) {
    regions_.emplace_back().floor = {ScaleFloor(region.floor.rate, rate_floors, pool.size.rate),
                                     ScaleFloor(region.floor.burst, burst_floors, pool.size.burst)};
  }
  Wide demand = 0;
  bool denied = false;
  any_starved_ = false;
  // The slowly falling demand estimate applies only while there is enough for everyone.
  for (const Agent& agent : pool.agents) {
    demand += agent.demand.PerSecond(false);
    denied = denied || agent.denied;
    any_starved_ = any_starved_ || IsStarved(agent);
  }
  const bool contended = denied || demand > pool.size.rate;
  for (const Agent& agent : pool.agents) {
    HF_CHECK(agent.region < regions_.size(), "an agent belongs to no region of the pool");
    RegionPlan& region = regions_[agent.region];
    ++region.agents;
    region.demand += agent.demand.PerSecond(contended) + RateForWaitingCost(agent);
    region.demand = std::min(region.demand, pool.size.rate);
    if (!any_starved_ || !HasIdleTokens(agent)) {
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
  oversubscribed_ = false;
  for (std::size_t i = 0; i < regions_.size(); ++i) {
    oversubscribed_ = oversubscribed_ || claims_[i].share < regions_[i].demand;
  }
  // Spare rate first gives each region 25 % headroom. The rest is shared, so that idle regions can
  // start at once.
  for (const bool headroom : {true, false}) {
    if (oversubscribed_) {
      break;
    }
    for (std::size_t i = 0; i < regions_.size(); ++i) {
      Claim& claim = claims_[i];
      claim.minimum = claim.share;
      if (regions_[i].agents > 0) {
        const MilliTokens demand = regions_[i].demand;
        claim.maximum = std::max(claim.share, headroom ? demand + demand / 4 : pool.size.rate);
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
  // Half of the burst is shared by rate and half by peak. If the peaks are negligible for this
  // pool, that half is shared equally.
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

MilliTokens Allocator::ReserveBurstForLargeCosts(const Pool& pool) {
  MilliTokens left = pool.size.burst;
  for (const RegionPlan& region : regions_) {
    left -= region.floor.burst;
  }
  cost_queue_.clear();
  for (std::size_t i = 0; i < pool.agents.size(); ++i) {
    if (pool.agents[i].waiting.cost() > agents_[i].minimum.burst) {
      cost_queue_.push_back(i);
    }
  }
  std::sort(cost_queue_.begin(), cost_queue_.end(), [&](std::size_t a, std::size_t b) {
    const Timestamp since_a = pool.agents[a].waiting.since();
    const Timestamp since_b = pool.agents[b].waiting.since();
    return since_a != since_b ? since_a < since_b : a < b;
  });
  for (const std::size_t i : cost_queue_) {
    const MilliTokens more = pool.agents[i].waiting.cost() - agents_[i].minimum.burst;
    if (more <= left) {
      agents_[i].minimum.burst += more;
      left -= more;
    }
  }
  return left;
}

void Allocator::ShareBurst(MilliTokens left) {
  MilliTokens wanted = 0;
  for (const AgentPlan& plan : agents_) {
    wanted += plan.target.burst - std::min(plan.target.burst, plan.minimum.burst);
  }
  for (AgentPlan& plan : agents_) {
    const MilliTokens more = plan.target.burst - std::min(plan.target.burst, plan.minimum.burst);
    plan.target.burst = plan.minimum.burst + (wanted > 0 ? Portion(left, more, wanted) : 0);
  }
}

void Allocator::MakeOffers(const Pool& pool) {
  rates_.clear();
  bursts_.clear();
  for (std::size_t i = 0; i < pool.agents.size(); ++i) {
    const Agent& agent = pool.agents[i];
    const AgentPlan& plan = agents_[i];
    const QuotaSize expected = agent.offered.value_or(agent.acknowledged);
    const bool offer_pending = agent.offered.has_value();
    const Tolerance tolerance = ToleranceOf(agent, expected.rate);
    const RegionPlan& region = regions_[agent.region];
    // The pool could serve this agent, so even a small shortfall would cause needless refusals
    // indefinitely.
    const bool denies_needlessly = agent.denied && region.rate >= region.demand;
    rates_.push_back(
        {agent.acknowledged.rate, expected.rate, plan.target.rate, offer_pending,
         denies_needlessly || expected.rate < plan.minimum.rate ? Tolerance::kNone : tolerance});
    // While tokens are scarce, only agents that can use more burst get it.
    const Tolerance burst_tolerance = agent.denied      ? Tolerance::kNormal
                                      : oversubscribed_ ? Tolerance::kUnlimited
                                                        : tolerance;
    bursts_.push_back({agent.acknowledged.burst, expected.burst, plan.target.burst, offer_pending,
                       expected.burst < plan.minimum.burst ? Tolerance::kNone : burst_tolerance});
  }
  rebalancer_.Rebalance(pool.size.rate, pool.free.rate, rates_);
  rebalancer_.Rebalance(pool.size.burst, pool.free.burst, bursts_);

  credits_.assign(pool.agents.size(), 0);
  MilliTokens pot = pool.pot;
  for (const std::size_t i : rebalancer_.growing()) {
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
