// Checks that a break ends or revokes exactly the holders that it names, and ends them at once only
// where that is allowed (I7).
#include <utility>

#include "tools/check/lock_rules.h"

namespace holdfast::check {

void LockRules::NoteBreak(const core::Command& command, const core::Outcome& outcome) {
  const auto& stop = std::get<core::Break>(command.body);
  const auto* broken = std::get_if<core::Broken>(&outcome);
  const Key key(command.name_space, stop.resource);
  if (broken != nullptr && broken->result == core::BreakResult::kRevoking) {
    asked_.broken.emplace(key, stop.token);
  }
  if (broken == nullptr || broken->result != core::BreakResult::kEndedNow) {
    return;
  }
  asked_.broken_now.emplace(key, stop.token);
  const bool is_advisory = PolicyOf(command.name_space).protection != core::Guarantee::kFenced &&
                           !policies_.HasChanged(command.name_space);
  // The generation outlives one shared holder, so only the guard of a slot can reject it.
  const Lease* lease = CurrentLease(key, stop.token);
  const bool keeps_fence = lease != nullptr && lease->shared && !lease->has_slot;
  if (stop.dry_run || !stop.now || ((is_advisory || keeps_fence) && !stop.unsafe)) {
    Fail("I7: a break ends a lease at once that must only be revoked");
  }
}

bool LockRules::IsBrokenNow(const Lease& lease) const {
  return asked_.broken_now.contains({lease.lock, 0}) ||
         asked_.broken_now.contains({lease.lock, lease.token});
}

void LockRules::OnRevoking(const core::Event& event) {
  const Key key(event.name_space, event.resource);
  Lease* lease = CurrentLease(key, event.capability);
  if (lease == nullptr) {
    return;
  }
  const bool is_named =
      asked_.broken.contains({key, 0}) || asked_.broken.contains({key, lease->token});
  const bool is_restored = lease->shared && lease->recoveries < recoveries_;
  // A domain that is about to move revokes all its leases.
  if (!is_named && !is_restored && core::DomainOf(key.first).empty()) {
    Fail("I7: a lease of " + Named(key) + " is revoked that no break has named");
  }
  // A second break changes nothing: the promise is that of the first.
  const bool frozen_before = std::exchange(lease->revoking, true);
  if (!IsZero(lease->session) && !lease->provisional && !frozen_before) {
    const Session& session = sessions_.at(lease->session);
    lease->deadline = session.deadline;
    lease->renewed_at = session.renewed_at;
    lease->promise = session.ttl;
    lease->promised = PromiseOnSession(*lease);
  }
}

// This runs after the events of the batch. A lease that was granted in it may be newer than the
// break.
void LockRules::OnBroken(const core::Command& command, const core::Broken& broken) {
  const auto& stop = std::get<core::Break>(command.body);
  const Key key(command.name_space, stop.resource);
  for (const auto& [id, lease] : current_) {
    if (lease.lock != key || (stop.token != 0 && stop.token != lease.token) ||
        new_leases_.contains(id)) {
      continue;
    }
    const bool is_in_force = IsZero(lease.session) && lease.promised >= now_;
    if (broken.result == core::BreakResult::kEndedNow ||
        (broken.result == core::BreakResult::kRevoking && !lease.revoking) ||
        (broken.result == core::BreakResult::kNotTaken && is_in_force)) {
      Fail("I7: a break of " + Named(key) + " misses token " + std::to_string(lease.token));
    }
  }
}

}  // namespace holdfast::check
