// Takes domains over from other regions. This class collects the facts for the rule in
// takeover_decision.h, and writes the new owner into a transaction of the global tier. The domain
// is served once the response to that transaction is in the log. No I/O; not thread-safe.
#pragma once

#include "service/region/local_region.h"
#include "service/region/peer_regions.h"
#include "service/region/renewer.h"
#include "service/region/takeover_decision.h"
#include "service/region/tier_cache.h"

namespace holdfast::region {

// All methods require that the tier has a record of this region.
class DomainTakeover {
 public:
  // All arguments must outlive this object.
  DomainTakeover(const LocalRegion& local, const TierCache& tier, const Renewer& renewer,
                 const PeerRegions& peers)
      : local_(local), tier_(tier), renewer_(renewer), peers_(peers) {}

  // Adds every takeover that is due to `txn`, except for domains that it already writes.
  void PlanDueTakeovers(TierTxn& txn, BootTime now) const;
  // Adds the takeover of a domain that this region does not hold to `txn`, unconditionally.
  void PlanTakeover(const core::Domain& domain, TierTxn& txn) const;
  TakeoverFacts CollectFacts(const core::Domain& domain, BootTime now) const;

 private:
  const LocalRegion& local_;
  const TierCache& tier_;
  const Renewer& renewer_;
  const PeerRegions& peers_;
};

}  // namespace holdfast::region
