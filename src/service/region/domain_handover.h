// The old owner's side of a planned move (rule G7 in docs/internals/protocols/regions.md).
//
// `holdfast region move` makes the log drain the domain: it revokes the leases in advisory
// namespaces and grants no new ones there. Meanwhile RunSender copies the records of runs. When no
// lease is left, this class releases the domain, first in the log, which stops serving it for good.
// Once the successor has every record, the release goes to the global tier, where the successor
// takes the domain over. If the copy stalls, the domain stays in this region. No I/O; not
// thread-safe.
#pragma once

#include <optional>

#include "service/region/internal_client.h"
#include "service/region/local_region.h"
#include "service/region/renewer.h"
#include "service/region/run_sender.h"
#include "service/region/tier_cache.h"

namespace holdfast::region {

class DomainHandover {
 public:
  // All arguments must outlive this object.
  DomainHandover(const LocalRegion& local, InternalClient& client, const TierCache& tier,
                 const Renewer& renewer, const RunSender& runs)
      : local_(local), client_(client), tier_(tier), renewer_(renewer), runs_(runs) {}

  // Cancels each move whose records of runs do not reach the successor, because a draining domain
  // grants no advisory locks.
  void CancelStalledMoves(BootTime now);
  // Proposes the release of each drained domain to the log. Nobody serves a released domain until
  // the tier knows of the release, so this waits while the tier is failing.
  void ReleaseDrainedDomains(BootTime now);
  // Adds the releases that the log has committed, and the tier does not have yet, to `txn`.
  void PlanReleases(TierTxn& txn, BootTime now) const;

  // Whether a release is being committed. The next transaction should wait and carry it.
  bool is_releasing() const { return releasing_ > 0; }
  // Whether a release is being committed that drops whatever runs are recorded before it.
  bool IsDroppingRuns() const { return is_releasing() && runs_.DropsRunsAtRelease(); }

 private:
  bool ShouldPostponeRelease(const core::Domain& domain, BootTime now) const;

  const LocalRegion& local_;
  InternalClient& client_;
  const TierCache& tier_;
  const Renewer& renewer_;
  const RunSender& runs_;
  int releasing_ = 0;  // The number of releases that are being committed.
  bool cancelling_ = false;
  // A release is postponed for a quarter of the validity at most.
  std::optional<BootTime> postponed_since_;
};

}  // namespace holdfast::region
