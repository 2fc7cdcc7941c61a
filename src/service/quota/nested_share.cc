// Runs FairShare once among the regions, and once within each of them.
#include "service/quota/nested_share.h"

#include <algorithm>

namespace holdfast::quota {

void NestedShare::Reset(MilliTokens total) {
  total_ = total;
  regions_.clear();
  minimums_.clear();
  agents_.clear();
}

void NestedShare::AddRegion(std::uint32_t weight, MilliTokens floor) {
  regions_.push_back({.weight = weight, .share = floor});
  minimums_.push_back(0);
}

void NestedShare::AddAgent(std::size_t region, MilliTokens minimum) {
  agents_.push_back({region, minimum});
  minimums_[region] += minimum;
  regions_[region].share = std::max(regions_[region].share, minimums_[region]);
}

void NestedShare::RaiseTo(std::span<const MilliTokens> wants) {
  const auto maximum = [&](std::size_t agent) {
    return std::max(share(agent), std::min(wants[agent], total_));
  };
  for (Claim& region : regions_) {
    region.minimum = region.share;
    region.maximum = 0;
  }
  for (std::size_t i = 0; i < agents_.size(); ++i) {
    regions_[agents_[i].region].maximum += maximum(i);
  }
  for (Claim& region : regions_) {
    region.maximum = std::max(region.minimum, std::min(region.maximum, total_));
  }
  Divide(total_, regions_);
  for (std::size_t region = 0; region < regions_.size(); ++region) {
    claims_.clear();
    for (std::size_t i = 0; i < agents_.size(); ++i) {
      if (agents_[i].region == region) {
        claims_.push_back({.minimum = share(i), .maximum = maximum(i), .share = share(i)});
      }
    }
    Divide(regions_[region].share, claims_);
    auto claim = claims_.begin();
    for (Member& agent : agents_) {
      agent.share = agent.region == region ? (claim++)->share : agent.share;
    }
  }
}

MilliTokens NestedShare::left() const {
  MilliTokens left = total_;
  for (const Claim& region : regions_) {
    left -= region.share;
  }
  return left;
}

// Such a remainder would go to an agent that has nothing, and cost an offer each time it changes.
void NestedShare::Divide(MilliTokens total, std::vector<Claim>& claims) {
  MilliTokens given = 0;
  for (const Claim& claim : claims) {
    given += claim.share;
  }
  if (given == 0 || total - given >= claims.size()) {
    fair_share_.Divide(total, claims);
  }
}

}  // namespace holdfast::quota
