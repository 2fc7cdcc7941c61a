// Computes how much of a pool each agent should have. The allocator only proposes sizes: the
// replicated state does the accounting and limits each offer to what is free. The result depends
// only on the input.
//
// Rates follow demand with max-min fairness, among the regions and among the agents of each region.
// One with little demand gets all it wants and the others share the rest, so a flood of retries
// cannot take another's fair share. Bursts follow recent peaks and rates. When one agent runs out
// of tokens while another has idle ones, the tokens move with the burst: the idle lease shrinks,
// and once its agent has acknowledged that, the other lease grows.
//
// That takes four round trips, which a small bucket does not outlast in a surge. So a pool with
// many agents leaves a part of what nobody needs in the pot, which is only two round trips away.
//
// A burst that is smaller than one request admits nothing. If the pool is too small to give every
// agent a whole request, some agents get nothing beyond a floor and wait for their turn (Q14).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "common/base/quota_size.h"
#include "service/quota/demand_estimate.h"
#include "service/quota/nested_share.h"
#include "service/quota/rebalancer.h"

namespace holdfast::quota {

struct Region {
  std::uint32_t weight = 1;  // At least 1.
  // The guaranteed minimum of the region's agents together. It stays free while the region has no
  // agent, so that the first agent can start at once; omit the region to lend its floor to others.
  // Floors that add up to more than the pool are scaled down.
  QuotaSize floor;
};

// An agent that holds or requests a lease in the pool. A new agent has size 0.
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
    std::size_t sharing = 0;  // The agents whose burst covers a whole request.
    QuotaSize floor;
    MilliTokens unused_floor = 0;  // The part of the floor's burst that covers no such request.
    QuotaSize expected;            // The sum of its leases, once all offers are acknowledged.
  };
  struct AgentPlan {
    MilliTokens required = 0;  // The cost of the request that the burst is sure to cover.
    bool sharing = false;      // It gets more than a part of its region's floor.
    MilliTokens demand = 0;
  };

  void PlanRegions(const Pool& pool);
  // Decides which agents share the pool, and sets aside a whole request for each: first for waiting
  // costs, oldest first.
  void ReserveWholeRequests(const Pool& pool);
  void EstimateDemand(const Pool& pool);
  void ShareRate(const Pool& pool);
  void ShareBurst(const Pool& pool);
  // Raises the share of each sharing agent towards `want(index)`.
  template <typename Want>
  void Raise(NestedShare& share, const Want& want);
  // Sets aside the pot's part of what is left, and returns it.
  MilliTokens KeepForPot(NestedShare& share) const;
  // Hands out all that is left, including the floors that the agents of a region do not need.
  void ShareRest(const Pool& pool, MilliTokens QuotaSize::*amount, NestedShare& share);
  void MakeOffers(const Pool& pool);

  std::size_t sharing_ = 0;      // The number of agents that share the pool.
  bool oversubscribed_ = false;  // Some agent's demand exceeds its share of the rate.
  QuotaSize kept_for_pot_;
  std::vector<RegionPlan> regions_;
  std::vector<AgentPlan> agents_;
  std::vector<MilliTokens> wants_;
  std::vector<std::size_t> cost_queue_;
  std::vector<LeaseChange> rates_;
  std::vector<LeaseChange> bursts_;
  std::vector<MilliTokens> credits_;
  std::vector<Offer> offers_;
  NestedShare rate_;
  NestedShare burst_;
  Rebalancer rebalancer_;
};

}  // namespace holdfast::quota
