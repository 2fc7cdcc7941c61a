// The steps that change what a store is: the start of an epoch after a restore or a promotion, the
// end of the pause of expiry, a demotion, and the upgrade of the format (rules O17, O19 and O20 in
// docs/internals/protocols/orders.md). Each can be run again if it was interrupted.
#pragma once

#include <cstdint>
#include <string>

#include "orders/core/audit_log.h"
#include "orders/core/consistency.h"

namespace holdfast::orders {

// Returns the seal with which a home continues after it has lost a part of its history. `highest`
// is the highest epoch in its ledger.
Seal BeginEpoch(Seal seal, WallTime now, std::int64_t highest);

// Moves the pending operations of callers to the list of restored operations, and returns the
// length of that list. It must be called before a new epoch is stored, while no service runs.
Task<Result<std::int64_t>> MarkRestoredOperations(StoreClient& store);

struct RecoveryOptions {
  Seal seal = {};             // The seal to start from, with the role and the identity to store.
  bool lost_history = false;  // The store is a restored copy, or a mirror that becomes the home.
  bool promote = false;
  bool accept_problems = false;
};
// Must be called before events are applied to tables that are about to be recovered with `seal`.
// From then on no service can start on them until Recover() has succeeded.
Task<Status> BeginRollForward(StoreClient& store, ConsistencyChecker& checker, Seal seal);
// Repairs, upgrades and seals the tables, unless problems remain that were not accepted. No service
// may use the tables meanwhile.
Task<Result<ConsistencyReport>> Recover(StoreClient& store, ConsistencyChecker& checker,
                                        const RecoveryOptions& options);

// Builds the lists if they are incomplete, and raises the format to Seal::kFormat. No record is
// rewritten. The tables of the lists must exist. `shared` says that the tables are on DynamoDB,
// where instances of release 0.4.0 may keep serving meanwhile.
Task<Status> Upgrade(StoreClient& store, bool shared);

// An operator's change of the seal. It is written to the audit log first.
struct SealDecision {
  enum class Action { kResumeExpiry, kDemote };
  Action action = Action::kResumeExpiry;
  std::string by = {};
  std::string why = {};
};
Task<Status> CarryOutSealDecision(StoreClient& store, AuditLog& audit,
                                  const SealDecision& decision);
// The key under which the audit log keeps decisions about the whole store.
inline constexpr const char* kStoreAuditKey = "decisions";

}  // namespace holdfast::orders
