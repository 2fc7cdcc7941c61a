// Handles `holdfast region move`, `promote`, `freeze` and `remove`, and another region's request to
// raise a domain's token floor. A command that takes longer than a few commits gets the response
// PENDING, and the client repeats it. No I/O; not thread-safe.
#pragma once

#include <optional>
#include <string>

#include "service/region/admin_queue.h"
#include "service/region/domain_takeover.h"
#include "service/region/domain_validity.h"
#include "service/region/local_region.h"
#include "service/region/run_sender.h"
#include "service/region/tier_cache.h"

namespace holdfast::region {

class SteeringHandler {
 public:
  // All arguments must outlive the handler.
  SteeringHandler(const LocalRegion& local, InternalClient& client, const TierCache& tier,
                  const DomainTakeover& takeover, const DomainValidity& validity,
                  const RunSender& runs)
      : local_(local),
        client_(client),
        tier_(tier),
        takeover_(takeover),
        validity_(validity),
        runs_(runs) {}

  // Takes the next step of a SteerRegions other than kRecover, which may add changes to `txn`.
  // Returns nothing if it must be called again. The region must be a member of the tier.
  std::optional<core::Steered> Run(AdminRequest& request, TierTxn& txn, BootTime now) const;

  // Returns why a move of one of this region's domains would be refused now, or an empty string.
  std::string WhyNotMove(const std::string& domain, const std::string& region, BootTime now) const;

 private:
  std::optional<core::Steered> Move(AdminRequest& request, const core::Domain& domain,
                                    const std::string& to, BootTime now) const;
  std::optional<core::Steered> Promote(const core::Domain& domain, bool force, TierTxn& txn,
                                       BootTime now) const;
  std::optional<core::Steered> Remove(const std::string& region, TierTxn& txn) const;
  core::Steered DescribeDrain(const std::string& domain) const;
  core::Steered DescribeOwnDomain(const core::Domain& domain, BootTime now) const;

  const LocalRegion& local_;
  InternalClient& client_;
  const TierCache& tier_;
  const DomainTakeover& takeover_;
  const DomainValidity& validity_;
  const RunSender& runs_;
};

// Makes all future fencing tokens of one of this region's domains exceed `floor`. Returns true once
// the log has that floor, and until then adds the change to `txn`. The log must know the domain.
bool RaiseTokenFloor(const LocalRegion& local, const TierSnapshot& tier, const std::string& domain,
                     core::Token floor, TierTxn& txn);

}  // namespace holdfast::region
