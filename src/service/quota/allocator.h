// Computes how much of a pool each agent should have. The allocator only proposes sizes: the
// replicated state does the accounting and limits each offer to what is free. The result depends
// only on the input.
//
// Rates follow demand with weighted max-min fairness. A region with little demand gets all it wants
// and the others share the rest, so a flood of retries cannot take another region's fair share.
// Bursts follow rates and recent peaks. When one region runs out of tokens while another has idle
// ones, the tokens move with the burst: the idle lease shrinks, and once its agent has acknowledged
// that, the other lease grows.
//
// A burst that is smaller than one request admits nothing. If the pool is too small to give every
// agent a whole request, some agents get only their floor and wait for their turn (Q14).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "common/base/quota_size.h"
#include "service/quota/demand_estimate.h"
#include "service/quota/fair_share.h"
#include "service/quota/rebalancer.h"

namespace holdfast::quota {

struct Region {
  std::uint32_t weight = 1;  // At least 1.
  // The region's guaranteed minimum. It stays free while the region has no agent, so that the first
  // agent can start at once; omit the region to lend its floor to others. Floors that add up to
  // more than the pool are scaled down.
  QuotaSize floor;
};

// An agent that holds or requests a lease in the pool. A new agent has size 0. The agents of a
// region get equal parts of the region's share.
struct Agent {
  std::size_t region = 0;  // An index into Pool::regions.
  QuotaSize acknowledged;
  std::optional<QuotaSize> offered;  // Set while an offer is pending.
  DemandEstimate demand;
  MilliTokens peak = 0;  // The most tokens recently requested within one second.
  WaitingCost waiting;
  MilliTokens balance = 0;  // The tokens in its bucket, as last reported.
  bool denied = false;      // It refused a request in its last reporting interval.
  bool admits = false;      // It paid for a request in that interval.
};

// The allocator's input.
struct Pool {
  QuotaSize size;  // The configured rate and burst, without reserves.
  // What no lease occupies. It is 0 while more is leased than a reduced limit allows.
  QuotaSize free;
  // The tokens that no agent holds.
  MilliTokens pot = 0;
  std::span<const Region> regions;
  std::span<const Agent> agents;
};

struct Offer {
  std::size_t agent = 0;  // An index into Pool::agents.
  QuotaSize size;
  MilliTokens credit = 0;  // The tokens that the agent gets from the pot.
  bool operator==(const Offer&) const = default;
};

// Only buffers are kept between calls.
class Allocator {
 public:
  // Returns the offers to make now, ordered by agent. Call it whenever the pool changes: after a
  // demand report, an acknowledgement, the end of a lease, or a new limit. The result is valid
  // until the next call.
  const std::vector<Offer>& Allocate(const Pool& pool);

 private:
  struct RegionPlan {
    std::size_t agents = 0;
    std::size_t sharing = 0;  // The agents that get more than their floor.
    std::size_t served = 0;   // The agents that have received their part so far.
    MilliTokens demand = 0;
    MilliTokens peak = 0;
    QuotaSize floor;
    MilliTokens rate = 0;
    MilliTokens burst = 0;  // A weight relative to the other regions.
  };
  struct AgentPlan {
    QuotaSize minimum;         // The floor, with a burst that is raised to `required`.
    MilliTokens required = 0;  // The cost of the request that the burst is sure to cover.
    bool sharing = false;
    QuotaSize target;
  };

  void SplitFloors(const Pool& pool);
  // Decides which agents share the pool, and sets aside a whole request for each: first for waiting
  // costs, oldest first. Returns the burst that remains.
  MilliTokens ReserveWholeRequests(const Pool& pool);
  void SumDemandByRegion(const Pool& pool);
  void ShareRate(const Pool& pool);
  void WeighBursts(const Pool& pool);
  void SplitRegions(const Pool& pool);
  void ShareBurst(MilliTokens left);
  void MakeOffers(const Pool& pool);

  bool any_starved_ = false;     // Some agent refuses requests and has almost no tokens.
  bool oversubscribed_ = false;  // Some region's demand exceeds its rate.
  std::vector<RegionPlan> regions_;
  std::vector<AgentPlan> agents_;
  std::vector<Claim> claims_;
  std::vector<std::size_t> cost_queue_;
  std::vector<LeaseChange> rates_;
  std::vector<LeaseChange> bursts_;
  std::vector<MilliTokens> credits_;
  std::vector<Offer> offers_;
  FairShare fair_share_;
  Rebalancer rebalancer_;
};

}  // namespace holdfast::quota
