// Divides the rate or the burst of a pool among its regions, and each region's part among its
// agents. Both levels use max-min fairness, so neither a region nor an agent can take the fair
// share of another by asking for more, and a region gains nothing from having more agents.
//
// Shares only rise. The caller serves the most important wants first:
//
//   share.Reset(total);
//   share.AddRegion(weight, floor);
//   share.AddAgent(region, minimum);
//   share.RaiseTo(needs);
//   share.RaiseTo(needs_with_headroom);
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "common/base/quota_size.h"
#include "service/quota/fair_share.h"

namespace holdfast::quota {

class NestedShare {
 public:
  void Reset(MilliTokens total);
  // Regions and agents are numbered in the order in which they are added. A region has the larger
  // of its floor and the sum of its agents' minimums, and those must fit into the total.
  void AddRegion(std::uint32_t weight, MilliTokens floor);
  void AddAgent(std::size_t region, MilliTokens minimum);

  // Raises each agent's share towards its entry of `wants`, as far as the total allows.
  void RaiseTo(std::span<const MilliTokens> wants);
  // Takes `amount`, which is at most left(), out of the total.
  void SetAside(MilliTokens amount) { total_ -= amount; }

  MilliTokens share(std::size_t agent) const { return agents_[agent].share; }
  // Returns what no region has yet.
  MilliTokens left() const;

 private:
  struct Member {
    std::size_t region = 0;
    MilliTokens share = 0;
  };

  // Divides `total` among `claims`, unless only the remainder of an earlier rounding is left.
  void Divide(MilliTokens total, std::vector<Claim>& claims);

  MilliTokens total_ = 0;
  std::vector<Claim> regions_;
  std::vector<MilliTokens> minimums_;  // The sum of the minimums of each region's agents.
  std::vector<Member> agents_;
  std::vector<Claim> claims_;  // Those of one region's agents.
  FairShare fair_share_;
};

}  // namespace holdfast::quota
