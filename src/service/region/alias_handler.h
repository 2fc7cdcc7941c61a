// Creates and removes aliases: local namespace names that stand for a namespace of a domain.
//
// Fencing tokens under a name must keep rising when its meaning changes, and the change must
// survive the loss of the log (rule G13 in docs/internals/protocols/regions.md). So a request takes
// these steps:
//
//   1. To create an alias, raise the tokens of the target's domain above the local ones. To remove
//      one, renew, so that local tokens can continue above the current ceilings of all regions.
//   2. Announce the change in the global tier.
//   3. Apply it in the log.
//   4. Wait until the tier has recorded the result, and respond.
//
// No I/O; not thread-safe.
#pragma once

#include <optional>

#include "service/region/admin_queue.h"
#include "service/region/alias_recorder.h"
#include "service/region/alias_restorer.h"
#include "service/region/local_region.h"
#include "service/region/renewer.h"
#include "service/region/tier_cache.h"

namespace holdfast::region {

class AliasHandler {
 public:
  // All arguments must outlive the handler.
  AliasHandler(const LocalRegion& local, InternalClient& client, const TierCache& tier,
               Renewer& renewer, AliasRecorder& recorder, const AliasRestorer& restorer)
      : local_(local),
        client_(client),
        tier_(tier),
        renewer_(renewer),
        recorder_(recorder),
        restorer_(restorer) {}

  // Takes the next step of a SetAlias, which may add changes to `txn`. Returns nothing if it must
  // be called again. The region must be a member of the tier.
  std::optional<AdminResponse> Run(AdminRequest& request, TierTxn& txn, BootTime now);

 private:
  bool RaiseTargetFloor(AdminRequest& request, core::SetAlias& alias, TierTxn& txn, BootTime now);

  const LocalRegion& local_;
  InternalClient& client_;
  const TierCache& tier_;
  Renewer& renewer_;
  AliasRecorder& recorder_;
  const AliasRestorer& restorer_;
};

}  // namespace holdfast::region
