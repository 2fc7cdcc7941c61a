// The rules of locks for leases that are keys, and for tokens without a lease.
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
    if (step.verb == core::KeyVerb::kGrant) {
      claims_.emplace(change.LeaseOf(i), Id128{});
    }
    if (step.verb == core::KeyVerb::kGrant || step.verb == core::KeyVerb::kEnd) {
      asked_.released_keys.insert(step.seen.token);
    }
  }
}

// After the events of its batch.
void LockRules::OnKeysChanged(const core::Command& command) {
  const auto& change = std::get<core::ChangeKeys>(command.body);
  for (std::size_t i = 0; i < change.steps.size(); ++i) {
    const core::KeyStep& step = change.steps[i];
    const auto found = current_.find(Key(command.name_space, step.resource));
    Lease* lease = found == current_.end() ? nullptr : &found->second;
    const bool as_seen = lease != nullptr && lease->token == step.seen.token;
    if (step.seen.token != 0 && step.verb != core::KeyVerb::kKeep && !as_seen &&
        !asked_.ended.contains(step.seen.token)) {
      Fail("I4: " + step.resource + " is changed under a lease that is over");
    }
    if ((step.verb == core::KeyVerb::kGrant && !new_leases_.contains(change.LeaseOf(i))) ||
        (step.verb == core::KeyVerb::kEnd && as_seen)) {
      Fail("a change of keys is made by half at " + step.resource);
    }
    const bool retimed = step.verb == core::KeyVerb::kRetime && as_seen;
    if (retimed && Latest(*lease) < now_) {
      Fail("I4: the key " + step.resource + " is revived after its deadline");
    }
    if (retimed || (lease != nullptr && lease->id == change.LeaseOf(i))) {
      lease->seen = true;
      lease->ttl = lease->promise = step.Lifetime();
      lease->renewed_at = now_;
      lease->promised = lease->deadline = now_ + step.Lifetime();
    }
  }
}

// Where it stands among the grants of its batch does not show, but none of them may have it.
void LockRules::OnAllotted(core::Token token) {
  if (token <= asked_.highest_before || !asked_.tokens.insert(token).second) {
    Fail("I2: token " + std::to_string(token) + " is allotted, and is not new");
  }
  highest_token_ = std::max(highest_token_, token);
}

}  // namespace holdfast::check
