// Checks the lock invariants for the locks that are taken through Kubernetes Leases.
#include "tools/check/lock_rules.h"

namespace holdfast::check {

void LockRules::NoteLeaseChange(const core::Command& command, const core::LeaseChanged& changed) {
  if (changed.result == core::LeaseResult::kAcquired) {
    claims_.emplace(std::get<core::WriteLease>(command.body).lease_id, Claim{});
  } else if (changed.result == core::LeaseResult::kReleased ||
             changed.result == core::LeaseResult::kDeleted) {
    asked_.released_keys.insert(changed.token);
  }
}

// Checks an acquisition or a renewal. It runs after the events of its batch were processed.
void LockRules::OnLeaseWritten(const core::Command& command, const core::LeaseChanged& changed) {
  const auto& write = std::get<core::WriteLease>(command.body);
  if (changed.ttl < write.ttl) {
    Fail("I7: the Kubernetes Lease " + write.resource + " is shorter than its client believes");
  }
  if (blocks_.Left(command.name_space, now_).locks > Duration{}) {
    Fail("I4: the Kubernetes Lease " + write.resource + " is confirmed during a recovery's block");
  }
  Lease* lease = CurrentLease(Key(command.name_space, write.resource), changed.token);
  if (lease == nullptr) {
    if (!asked_.ended.contains(changed.token)) {
      Fail("I4: the Kubernetes Lease " + write.resource + " is confirmed without its lock");
    }
    return;
  }
  if (changed.result == core::LeaseResult::kRenewed && lease->seen && Latest(*lease) < now_) {
    Fail("I4: the Kubernetes Lease " + write.resource + " is revived after its deadline");
  }
  Retime(*lease, changed.ttl);
}

}  // namespace holdfast::check
