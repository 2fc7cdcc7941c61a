// The steps of an allocation: set aside the floors and a whole request for each agent, share the
// rate, share the burst, and turn the resulting targets into offers.
#include "service/quota/allocator.h"

#include <algorithm>
#include <numeric>
#include <tuple>

#include "common/base/check.h"

namespace holdfast::quota {
namespace {

// All agents together keep these fractions (1/N) of the pool for their first requests.
constexpr MilliTokens kFirstBurstDivisor = 5;
constexpr MilliTokens kFirstRateDivisor = 50;
// A burst should hold this many seconds of the part of the peak that its rate does not cover.
constexpr MilliTokens kSecondsOfDeficit = 20;
// The pot keeps this fraction (1/N) of what nobody needs. With fewer than N agents it keeps
// nothing, because each bucket is then large enough to wait for the tokens of the others.
constexpr MilliTokens kPotDivisor = 4;
// A bucket that lasts fewer seconds than this is about to refuse requests.
constexpr MilliTokens kSecondsToLast = 4;

MilliTokens ScaleFloor(MilliTokens floor, Wide floors, MilliTokens total) {
  return floors <= total ? floor : static_cast<MilliTokens>(Wide{total} * floor / floors);
}

// Returns how fast the agent's balance falls at this rate.
MilliTokens Deficit(const Agent& agent, MilliTokens rate) {
  return agent.peak - std::min(agent.peak, rate);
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
    PlanRegions(pool);
    ReserveWholeRequests(pool);
    EstimateDemand(pool);
    ShareRate(pool);
    ShareBurst(pool);
    MakeOffers(pool);
  }
  return offers_;
}

void Allocator::PlanRegions(const Pool& pool) {
  Wide rate_floors = 0;
  Wide burst_floors = 0;
  for (const Region& region : pool.regions) {
    rate_floors += region.floor.rate;
    burst_floors += region.floor.burst;
  }
  regions_.clear();
  for (const Region& region : pool.regions) {
    RegionPlan& plan = regions_.emplace_back();
    plan.floor = {ScaleFloor(region.floor.rate, rate_floors, pool.size.rate),
                  ScaleFloor(region.floor.burst, burst_floors, pool.size.burst)};
    plan.unused_floor = plan.floor.burst;
  }
  for (const Agent& agent : pool.agents) {
    HF_CHECK(agent.region < regions_.size(), "an agent belongs to no region of the pool");
    RegionPlan& region = regions_[agent.region];
    const QuotaSize expected = agent.offered.value_or(agent.acknowledged);
    ++region.agents;
    region.expected.rate += expected.rate;
    region.expected.burst += expected.burst;
  }
}

void Allocator::ReserveWholeRequests(const Pool& pool) {
  agents_.assign(pool.agents.size(), {});
  sharing_ = 0;
  MilliTokens left = pool.size.burst;
  for (const RegionPlan& region : regions_) {
    left -= region.floor.burst;
  }
  const auto largest_burst = [&, above_floors = left](std::size_t i) {
    return regions_[pool.agents[i].region].floor.burst + above_floors;
  };
  const auto reserve = [&](std::size_t i, MilliTokens cost) {
    RegionPlan& region = regions_[pool.agents[i].region];
    const MilliTokens from_floor = std::min(cost, region.unused_floor);
    if (cost - from_floor <= left) {
      left -= cost - from_floor;
      region.unused_floor -= from_floor;
      agents_[i] = {.required = cost, .sharing = true};
      ++region.sharing;
      ++sharing_;
    }
  };
  // A cost that can never fit beside the other floors does not wait in the queue.
  const auto waits = [&](std::size_t i) {
    const MilliTokens cost = pool.agents[i].waiting.cost();
    return cost > 0 && cost <= largest_burst(i);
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
      reserve(i, pool.agents[i].waiting.cost());
    }
  }
  // An agent whose large cost has to wait keeps a share for the smaller requests that it admits.
  for (const std::size_t i : cost_queue_) {
    if (!agents_[i].sharing && (!waits(i) || pool.agents[i].admits)) {
      reserve(i, std::min(OrdinaryCost(pool.agents[i]), largest_burst(i)));
    }
  }
  HF_CHECK(sharing_ > 0, "the first agent in the queue always fits");
}

void Allocator::EstimateDemand(const Pool& pool) {
  Wide demand = 0;
  bool denied = false;
  // The slowly falling demand estimate applies only while there is enough for everyone.
  for (const Agent& agent : pool.agents) {
    demand += agent.demand.PerSecond(false);
    denied = denied || agent.denied;
  }
  const bool contended = denied || demand > pool.size.rate;
  for (std::size_t i = 0; i < pool.agents.size(); ++i) {
    const Agent& agent = pool.agents[i];
    const MilliTokens wanted = agent.demand.PerSecond(contended) + RateForWaitingCost(agent);
    agents_[i].demand = agents_[i].sharing ? std::min(wanted, pool.size.rate) : 0;
  }
}

template <typename Want>
void Allocator::Raise(NestedShare& share, const Want& want) {
  wants_.clear();
  for (std::size_t i = 0; i < agents_.size(); ++i) {
    wants_.push_back(agents_[i].sharing ? want(i) : 0);
  }
  share.RaiseTo(wants_);
}

MilliTokens Allocator::KeepForPot(NestedShare& share) const {
  const MilliTokens kept = sharing_ < kPotDivisor ? 0 : share.left() / kPotDivisor;
  share.SetAside(kept);
  return kept;
}

void Allocator::ShareRest(const Pool& pool, MilliTokens QuotaSize::*amount, NestedShare& share) {
  wants_.clear();
  for (std::size_t i = 0; i < agents_.size(); ++i) {
    const RegionPlan& region = regions_[pool.agents[i].region];
    const MilliTokens of_floor = region.sharing == 0 ? region.floor.*amount / region.agents : 0;
    wants_.push_back(agents_[i].sharing ? kMilliTokensMax : of_floor);
  }
  share.RaiseTo(wants_);
}

void Allocator::ShareRate(const Pool& pool) {
  rate_.Reset(pool.size.rate);
  for (std::size_t i = 0; i < regions_.size(); ++i) {
    rate_.AddRegion(pool.regions[i].weight, regions_[i].floor.rate);
  }
  // Every agent of a region with a floor has a lease, however small.
  for (const Agent& agent : pool.agents) {
    const RegionPlan& region = regions_[agent.region];
    rate_.AddAgent(agent.region, region.floor.rate >= region.agents ? 1 : 0);
  }
  Raise(rate_, [&](std::size_t i) { return agents_[i].demand; });
  oversubscribed_ = false;
  for (std::size_t i = 0; i < agents_.size(); ++i) {
    oversubscribed_ = oversubscribed_ || rate_.share(i) < agents_[i].demand;
  }
  // Spare rate first gives each agent 25 % headroom, and refills the buckets of idle ones.
  const MilliTokens first = pool.size.rate / kFirstRateDivisor / sharing_;
  Raise(rate_, [&](std::size_t i) { return agents_[i].demand + agents_[i].demand / 4 + first; });
  kept_for_pot_.rate = KeepForPot(rate_);
  ShareRest(pool, &QuotaSize::rate, rate_);
}

void Allocator::ShareBurst(const Pool& pool) {
  burst_.Reset(pool.size.burst);
  for (std::size_t i = 0; i < regions_.size(); ++i) {
    burst_.AddRegion(pool.regions[i].weight, regions_[i].floor.burst);
  }
  MilliTokens rates = 1;
  for (std::size_t i = 0; i < agents_.size(); ++i) {
    burst_.AddAgent(pool.agents[i].region, agents_[i].required);
    rates += agents_[i].sharing ? rate_.share(i) : 0;
  }
  // While others need them, the tokens for first requests are at most half a second of the rate.
  const MilliTokens first = pool.size.burst / kFirstBurstDivisor / sharing_;
  const MilliTokens least = std::min(first, pool.size.rate / 2 / sharing_);
  Raise(burst_,
        [&](std::size_t i) { return least + std::min(pool.agents[i].peak, rate_.share(i)); });
  // Without spare rate a small agent has no headroom, so its bucket must absorb all of its noise.
  const MilliTokens seconds = oversubscribed_ ? kSecondsToLast : 1;
  for (const MilliTokens kept : {least, first}) {
    Raise(burst_, [&](std::size_t i) {
      const Agent& agent = pool.agents[i];
      return kept + agent.peak * seconds + Deficit(agent, rate_.share(i)) * kSecondsOfDeficit;
    });
  }
  kept_for_pot_.burst = KeepForPot(burst_);
  // The rest follows the rates, so that all buckets take about equally long to fill.
  Raise(burst_, [&, left = burst_.left()](std::size_t i) {
    return burst_.share(i) + Portion(left, rate_.share(i), rates);
  });
  ShareRest(pool, &QuotaSize::burst, burst_);
}

void Allocator::MakeOffers(const Pool& pool) {
  rates_.clear();
  bursts_.clear();
  for (std::size_t i = 0; i < pool.agents.size(); ++i) {
    const Agent& agent = pool.agents[i];
    const AgentPlan& plan = agents_[i];
    const RegionPlan& region = regions_[agent.region];
    const QuotaSize expected = agent.offered.value_or(agent.acknowledged);
    const bool offer_pending = agent.offered.has_value();
    const Tolerance tolerance = ToleranceOf(agent, expected.rate);
    // The pool could serve this agent, so even a small shortfall would cause needless refusals
    // indefinitely.
    const bool denies_needlessly = agent.denied && rate_.share(i) >= plan.demand;
    // Rounding may cost each agent a thousandth of a token.
    const bool lacks_floor_rate = region.expected.rate + region.agents <= region.floor.rate;
    const bool lacks_floor_burst = region.expected.burst + region.agents <= region.floor.burst;
    rates_.push_back({agent.acknowledged.rate, expected.rate, rate_.share(i), offer_pending,
                      denies_needlessly || lacks_floor_rate ? Tolerance::kNone : tolerance});
    // While tokens are scarce, only agents that can use more burst get it.
    const bool runs_low = agent.balance / kSecondsToLast < Deficit(agent, expected.rate);
    const Tolerance burst_tolerance = agent.denied || runs_low ? Tolerance::kNormal
                                      : oversubscribed_        ? Tolerance::kUnlimited
                                                               : tolerance;
    bursts_.push_back({agent.acknowledged.burst, expected.burst, burst_.share(i), offer_pending,
                       lacks_floor_burst ? Tolerance::kNone : burst_tolerance, plan.required});
  }
  rebalancer_.Rebalance(pool.size.rate, pool.free.rate, kept_for_pot_.rate, rates_);
  rebalancer_.Rebalance(pool.size.burst, pool.free.burst, kept_for_pot_.burst, bursts_);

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
