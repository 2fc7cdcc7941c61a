// The steps of an allocation: set aside the floors and a whole request for each agent, sum up
// demand by region, share the rate, weigh the bursts, split each region among its agents, and turn
// the resulting targets into offers.
#include "service/quota/allocator.h"

#include <algorithm>
#include <numeric>
#include <tuple>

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

// Returns the smallest burst that is of use to an agent without a waiting cost. That is one token,
// unless its requests are known to cost less.
MilliTokens OrdinaryCost(const Agent& agent) {
  const MilliTokens known = agent.peak > 0 ? agent.waiting.last_cost() : 0;
  return known > 0 ? std::min(known, kOneToken) : kOneToken;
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
    SplitFloors(pool);
    const MilliTokens burst_left = ReserveWholeRequests(pool);
    SumDemandByRegion(pool);
    ShareRate(pool);
    WeighBursts(pool);
    SplitRegions(pool);
    ShareBurst(burst_left);
    MakeOffers(pool);
  }
  return offers_;
}

void Allocator::SplitFloors(const Pool& pool) {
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
  for (const Agent& agent : pool.agents) {
    HF_CHECK(agent.region < regions_.size(), "an agent belongs to no region of the pool");
    ++regions_[agent.region].agents;
  }
  agents_.clear();
  for (const Agent& agent : pool.agents) {
    RegionPlan& region = regions_[agent.region];
    agents_.emplace_back().minimum = {EqualPart(region.floor.rate, region.agents, region.served),
                                      EqualPart(region.floor.burst, region.agents, region.served)};
    ++region.served;
  }
}

MilliTokens Allocator::ReserveWholeRequests(const Pool& pool) {
  MilliTokens left = pool.size.burst;
  for (const RegionPlan& region : regions_) {
    left -= region.floor.burst;
  }
  const MilliTokens above_floors = left;
  const auto reserve = [&](AgentPlan& plan, MilliTokens cost) {
    const MilliTokens more = cost - std::min(cost, plan.minimum.burst);
    if (more <= left) {
      left -= more;
      plan.minimum.burst += more;
      plan.required = cost;
      plan.sharing = true;
    }
  };
  // A cost that can never fit beside the other floors does not wait in the queue.
  const auto waits = [&](std::size_t i) {
    const MilliTokens cost = pool.agents[i].waiting.cost();
    return cost > 0 && cost <= agents_[i].minimum.burst + above_floors;
  };
  // Among agents without a waiting cost, those that have a usable lease keep it.
  const auto rank = [&](std::size_t i) {
    const Agent& agent = pool.agents[i];
    const bool lacks = agent.offered.value_or(agent.acknowledged).burst < OrdinaryCost(agent);
    return waits(i) ? std::tuple(0, agent.waiting.since(), i)
                    : std::tuple(1 + (lacks ? 2 : 0) + (agent.peak == 0 ? 1 : 0), Timestamp{}, i);
  };
  cost_queue_.resize(pool.agents.size());
  std::iota(cost_queue_.begin(), cost_queue_.end(), 0);
  std::ranges::sort(cost_queue_, {}, rank);
  for (const std::size_t i : cost_queue_) {
    if (waits(i)) {
      reserve(agents_[i], pool.agents[i].waiting.cost());
    }
  }
  // An agent whose large cost has to wait keeps a share for the smaller requests that it admits.
  for (const std::size_t i : cost_queue_) {
    AgentPlan& plan = agents_[i];
    if (!plan.sharing && (!waits(i) || pool.agents[i].admits)) {
      reserve(plan, std::min(OrdinaryCost(pool.agents[i]), plan.minimum.burst + above_floors));
    }
  }
  return left;
}

void Allocator::SumDemandByRegion(const Pool& pool) {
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
  for (std::size_t i = 0; i < pool.agents.size(); ++i) {
    if (!agents_[i].sharing) {
      continue;
    }
    const Agent& agent = pool.agents[i];
    RegionPlan& region = regions_[agent.region];
    ++region.sharing;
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
      if (regions_[i].sharing > 0) {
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
    if (region.sharing > 0) {
      rates += region.rate;
      peaks += region.peak;
      ++present;
    }
  }
  HF_CHECK(present > 0, "the first agent in the queue always fits");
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
  for (RegionPlan& region : regions_) {
    region.served = 0;
  }
  for (std::size_t i = 0; i < pool.agents.size(); ++i) {
    AgentPlan& plan = agents_[i];
    RegionPlan& region = regions_[pool.agents[i].region];
    plan.target = plan.minimum;
    if (plan.sharing) {
      plan.target.rate += EqualPart(region.rate - region.floor.rate, region.sharing, region.served);
      plan.target.burst = EqualPart(region.burst, region.sharing, region.served);
      ++region.served;
    }
  }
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
                       expected.burst < plan.minimum.burst ? Tolerance::kNone : burst_tolerance,
                       plan.required});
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
