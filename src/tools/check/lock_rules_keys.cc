// Checks the lock invariants for Redis keys, and for tokens that are issued without a lease.
#include "tools/check/lock_rules.h"

namespace holdfast::check {

void LockRules::NoteKeys(const core::Command& command, const core::Outcome& outcome) {
  const auto& change = std::get<core::ChangeKeys>(command.body);
  const auto* changed = std::get_if<core::KeysChanged>(&outcome);
  if (changed == nullptr || changed->repeated) {
    return;
  }
  if (!key_changes_.emplace(change.client.client_id, change.client.sequence).second) {
    Fail("I6: a change of keys is decided twice");
  }
  for (std::size_t i = 0; changed->done && i < change.steps.size(); ++i) {
    const core::KeyStep& step = change.steps[i];
    if (step.action == core::KeyAction::kGrant) {
      claims_.emplace(change.LeaseOf(i), Claim{});
    }
    if (step.action == core::KeyAction::kGrant || step.action == core::KeyAction::kEnd) {
      asked_.released_keys.insert(step.seen.token);
    }
    if (step.action == core::KeyAction::kPublish) {
      asked_.messages.emplace(Key(command.name_space, step.resource), step.value);
    }
  }
}

// A message announces its change, so it is published exactly once, and only if that is applied.
void LockRules::OnPublished(const core::Event& event) {
  const auto asked = asked_.messages.find({Key(event.name_space, event.resource), event.value});
  if (asked == asked_.messages.end()) {
    return Fail("I5: a message on " + event.resource + " announces a change that was not applied");
  }
  asked_.messages.erase(asked);
}

// Checks a successful change. It runs after the events of the change's batch were processed.
void LockRules::OnKeysChanged(const core::Command& command, const core::KeysChanged& changed) {
  const auto& change = std::get<core::ChangeKeys>(command.body);
  bool grants = false;
  for (std::size_t i = 0; i < change.steps.size(); ++i) {
    const core::KeyStep& step = change.steps[i];
    grants = grants || step.action == core::KeyAction::kGrant;
    if (step.action == core::KeyAction::kDrawToken && !grants) {
      OnAllotted(changed.token);
    } else if (step.action == core::KeyAction::kDrawToken &&
               !asked_.tokens.contains(changed.token)) {
      Fail("I2: a counter returns another token than that of the grant beside it");
    }
    const Key key(command.name_space, step.resource);
    Lease* lease = CurrentLease(key, step.seen.token);
    const bool as_seen = lease != nullptr;
    if (step.seen.token != 0 && step.action != core::KeyAction::kKeep && !as_seen &&
        !asked_.ended.contains(step.seen.token)) {
      Fail("I4: " + step.resource + " is changed under a lease that is over");
    }
    if ((step.action == core::KeyAction::kGrant && !new_leases_.contains(change.LeaseOf(i))) ||
        (step.action == core::KeyAction::kEnd && as_seen)) {
      Fail("a change of keys is made by half at " + step.resource);
    }
    const bool retimed = step.action == core::KeyAction::kSetTtl && as_seen;
    if (retimed && Latest(*lease) < now_) {
      Fail("I4: the key " + step.resource + " is revived after its deadline");
    }
    if (Lease* timed = retimed ? lease : CurrentLease(key, change.LeaseOf(i))) {
      Retime(*timed, step.Lifetime(changed.endless));
    }
  }
}

void LockRules::Retime(Lease& lease, Duration ttl) const {
  lease.seen = true;
  lease.ttl = lease.promise = ttl;
  lease.renewed_at = now_;
  lease.promised = lease.deadline = now_ + ttl;
}

// The order of this token among the grants of its batch is not visible. It must be higher than all
// tokens before the batch, and differ from those in it.
void LockRules::OnAllotted(core::Token token) {
  if (token <= asked_.highest_before || !asked_.tokens.insert(token).second) {
    Fail("I2: token " + std::to_string(token) + " is allotted, and is not new");
  }
  highest_token_ = std::max(highest_token_, token);
}

}  // namespace holdfast::check
