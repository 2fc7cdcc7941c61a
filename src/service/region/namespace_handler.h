// Creates, changes and deletes the namespaces of this region's domains.
//
// A region that takes over a domain must block each advisory namespace for as long as an old lease
// can last there. It reads that time, the promotion block, from the global tier. So a new namespace
// or policy is written to the tier first and reaches the log from there, and the block is shortened
// only when no longer lease is left (rule G8 in docs/internals/protocols/regions.md). A deletion
// goes to the log first, because only the log knows whether the namespace is empty. No I/O; not
// thread-safe.
#pragma once

#include <optional>

#include "service/region/admin_queue.h"
#include "service/region/local_region.h"
#include "service/region/renewer.h"
#include "service/region/tier_cache.h"

namespace holdfast::region {

// All methods require that the region is a member of the tier.
class NamespaceHandler {
 public:
  // All arguments must outlive the handler.
  NamespaceHandler(const LocalRegion& local, InternalClient& client, const TierCache& tier,
                   const Renewer& renewer)
      : local_(local), client_(client), tier_(tier), renewer_(renewer) {}

  // Takes the next step of a ChangeNamespace, which may add changes to `txn`. Returns nothing if it
  // must be called again.
  std::optional<AdminResponse> Run(AdminRequest& request, TierTxn& txn, BootTime now);
  // Removes the namespaces that the log has deleted from the tier, and shortens promotion blocks
  // that are longer than needed. It does so at most four times per validity.
  void PlanCleanup(TierTxn& txn, BootTime now);

 private:
  std::optional<AdminResponse> Audit(AdminRequest& request, const core::ChangeNamespace& change,
                                     BootTime now);
  std::optional<AdminResponse> Create(const AdminRequest& request,
                                      const core::ChangeNamespace& change, TierTxn& txn) const;
  std::optional<AdminResponse> SetPolicy(const core::ChangeNamespace& change, TierTxn& txn) const;
  std::optional<AdminResponse> Delete(AdminRequest& request, const core::ChangeNamespace& change);
  void CleanUpDomain(const core::Domain& domain, TierTxn& txn, BootTime now) const;

  const LocalRegion& local_;
  InternalClient& client_;
  const TierCache& tier_;
  const Renewer& renewer_;
  BootTime next_cleanup_at_{};
};

}  // namespace holdfast::region
