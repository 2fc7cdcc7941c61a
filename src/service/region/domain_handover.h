// The old owner's side of a planned move (rule G7 in docs/internals/protocols/regions.md).
//
// `holdfast region move` makes the log drain the domain: it revokes the leases in advisory
// namespaces and grants no new ones there. When none is left, this class releases the domain, first
// in the log, which stops serving it for good, and then in the global tier, where the successor
// takes it over. No I/O; not thread-safe.
#pragma once

#include <optional>

#include "service/region/internal_client.h"
#include "service/region/local_region.h"
#include "service/region/renewer.h"
#include "service/region/tier_cache.h"

namespace holdfast::region {

class DomainHandover {
 public:
  // All arguments must outlive this object.
  DomainHandover(const LocalRegion& local, InternalClient& client, const TierCache& tier,
                 const Renewer& renewer)
      : local_(local), client_(client), tier_(tier), renewer_(renewer) {}

  // Proposes the release of each drained domain to the log. Nobody serves a released domain until
  // the tier knows of the release, so this waits while the tier is failing.
  void ReleaseDrainedDomains(BootTime now);
  // Adds the releases that the log has committed, and the tier does not have yet, to `txn`.
  void PlanReleases(TierTxn& txn) const;

  // Whether a release is being committed. The next transaction should wait and carry it.
  bool is_releasing() const { return releasing_; }

 private:
  bool ShouldPostponeRelease(const core::Domain& domain, BootTime now) const;

  const LocalRegion& local_;
  InternalClient& client_;
  const TierCache& tier_;
  const Renewer& renewer_;
  bool releasing_ = false;
  // A release is postponed for a quarter of the validity at most.
  std::optional<BootTime> postponed_since_;
};

}  // namespace holdfast::region
