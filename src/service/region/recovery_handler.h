// Handles `holdfast region recover` (rule G12 in docs/internals/protocols/regions.md). What it does
// depends on what was lost:
//
//   - If the global tier has lost state, it rebuilds the tier from the logs of all regions.
//   - If this region has lost its log, the new log takes over the region's name and domains.
//   - If this region was removed, it joins again.
//
// The command is done when the region renews and has restored the aliases that need no wait. No
// I/O; not thread-safe.
#pragma once

#include <optional>

#include "service/region/alias_restorer.h"
#include "service/region/local_region.h"
#include "service/region/renewer.h"
#include "service/region/tier_cache.h"
#include "service/region/tier_membership.h"
#include "service/region/tier_rebuilder.h"

namespace holdfast::region {

class RecoveryHandler {
 public:
  // All arguments must outlive the handler.
  RecoveryHandler(const LocalRegion& local, InternalClient& client, const TierCache& tier,
                  TierMembership& membership, Renewer& renewer, AliasRestorer& restorer)
      : local_(local),
        tier_(tier),
        membership_(membership),
        renewer_(renewer),
        restorer_(restorer),
        rebuilder_(local, client, tier) {}

  // Takes the next step of a SteerRegions with kRecover, which may add changes to `txn`. Returns
  // nothing if it must be called again.
  std::optional<core::Steered> Run(const core::SteerRegions& command, TierTxn& txn, BootTime now);

 private:
  std::optional<core::Steered> ReclaimName(TierTxn& txn, BootTime now) const;
  core::Steered Finish(bool confirm_aliases, BootTime now);

  const LocalRegion& local_;
  const TierCache& tier_;
  TierMembership& membership_;
  Renewer& renewer_;
  AliasRestorer& restorer_;
  TierRebuilder rebuilder_;
};

}  // namespace holdfast::region
