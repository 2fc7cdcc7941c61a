// Who should have how much of a pool. It only proposes: the replicated state keeps the books, and
// takes no more of an offer than is free. The same pool always gives the same offers.
//
// Rates follow demand, max-min: a region that wants little gets it all, the others get the same, by
// weight, so that a flood of retries takes nothing from anybody's fair share. Bursts follow rates
// and recent peaks. Tokens that lie idle while a region has run dry go there with the burst that
// they lie in: a smaller lease here and, when that is acknowledged, a larger one there.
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
  std::uint32_t weight = 1;  // from 1
  // Always its own. For a region without agents it stays free, so that the first one starts at
  // once; leave the region out to lend it. Floors above the pool shrink in proportion.
  QuotaSize floor;
};

// One that has a lease of the pool, as long as that counts; all sizes are 0 in the beginning. The
// agents of a region share equally what the region gets.
struct Agent {
  std::size_t region = 0;  // its place in Pool::regions
  QuotaSize acknowledged;
  std::optional<QuotaSize> offered;  // if an offer is open
  DemandEstimate demand;
  MilliTokens peak = 0;  // most tokens that were asked for within a second lately
  WaitingCost waiting;
  MilliTokens balance = 0;  // as last reported
  bool denied = false;      // somebody was, in its last window
};

struct Pool {
  QuotaSize size;  // R and B as they are set, without reserves
  QuotaSize free;  // what nothing counts. Nothing while another size waits to be in force.
  MilliTokens pot = 0;
  std::span<const Region> regions;
  std::span<const Agent> agents;
};

struct Offer {
  std::size_t agent = 0;  // its place in Pool::agents
  QuotaSize size;
  MilliTokens credit = 0;  // out of the pot
  bool operator==(const Offer&) const = default;
};

// The largest cost that a region can ever have the burst for, if it has one agent: the floors of
// the others are theirs. What costs more would wait for ever.
MilliTokens LargestCost(const Pool& pool, std::size_t region);

// Keeps nothing from one call to the next but its buffers.
class Allocator {
 public:
  // What to offer now, in the order of the agents. To be asked whenever something of the pool has
  // changed: a report, an acknowledgement, the end of a lease, another size. Valid until the next
  // call.
  const std::vector<Offer>& Allocate(const Pool& pool);

 private:
  struct RegionPlan {
    std::size_t agents = 0;
    std::size_t served = 0;  // agents that have got their part
    MilliTokens demand = 0;
    MilliTokens peak = 0;
    QuotaSize floor;
    MilliTokens rate = 0;
    MilliTokens burst = 0;  // in proportion to those of the other regions
  };
  struct AgentPlan {
    QuotaSize least;  // floors, and a waiting cost whose turn it is
    QuotaSize target;
  };

  void SumUp(const Pool& pool);
  void ShareRate(const Pool& pool);
  void WeighBursts(const Pool& pool);
  void SplitRegions(const Pool& pool);
  MilliTokens ServeCosts(const Pool& pool);  // how much burst is left
  void ShareBurst(MilliTokens left);
  void MakeOffers(const Pool& pool);

  bool dry_ = false;      // an agent denies requests and has next to no tokens
  bool pressed_ = false;  // a region wants more than its rate
  std::vector<RegionPlan> regions_;
  std::vector<AgentPlan> agents_;
  std::vector<Claim> claims_;
  std::vector<std::size_t> line_;
  std::vector<Change> rates_;
  std::vector<Change> bursts_;
  std::vector<MilliTokens> credits_;
  std::vector<Offer> offers_;
  FairShare fair_share_;
  Settlement settlement_;
};

}  // namespace holdfast::quota
