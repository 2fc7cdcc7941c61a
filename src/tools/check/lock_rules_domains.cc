// The methods of LockRules for logs that do not simply continue: after a recovery, and in a region.
// In a region the global tier sets the policies of domains, and a domain's locks, sessions and
// request ids end when it moves to another region.
#include <algorithm>

#include "tools/check/lock_rules.h"

namespace holdfast::check {

void LockRules::OnRecovery(const core::BeginRecovery& command) {
  highest_token_ = std::max(highest_token_, command.token_floor);
  tier_position_ = {};
  for (auto& [id, session] : sessions_) {
    session.recovered = true;
  }
}

bool LockRules::IsOnRecoveredSession(const Lease& lease) const {
  const auto session = sessions_.find(lease.session);
  return session != sessions_.end() && session->second.recovered;
}

// Whether a recovery forbids renewals of the lease.
bool LockRules::IsVoided(const Lease& lease) const {
  return IsOnRecoveredSession(lease) ||
         (lease.shared && lease.recoveries < asked_.recoveries_before) ||
         (lease.provisional && blocks_.Left(lease.lock.first, now_).locks > Duration{});
}

void LockRules::RecordTopology(const core::Topology& topology) {
  const std::pair position(topology.era, topology.revision);
  if (position < tier_position_) {
    return;  // The log ignores a late response of the global tier.
  }
  tier_position_ = position;
  for (const core::Domain& domain : topology.domains) {
    for (const core::DomainNamespace& entry : domain.namespaces) {
      if (!policies_.all().contains(entry.name) || PolicyOf(entry.name) != entry.policy) {
        NotePolicy(entry.name, entry.policy);
      }
    }
  }
}

// An alias replaces the local namespace of its name.
void LockRules::NoteAlias(const core::SetAlias& command, const core::Outcome& outcome) {
  if (core::Succeeded(outcome) && !command.target.empty()) {
    CheckNoDelay(command.name);
    ForgetNamespace(command.name);
    NotePolicy(command.name, core::Policy{});
  }
}

bool LockRules::EndsWithDomain(const core::Event& event) const {
  return event.cause == core::Cause::kNamespaceDeleted &&
         asked_.ended_domains.contains(core::DomainOf(event.name_space));
}

void LockRules::ForgetEndedDomains() {
  if (asked_.ended_domains.empty()) {
    return;
  }
  for (const auto& [name, policy] : policies_.all()) {
    if (asked_.ended_domains.contains(core::DomainOf(name))) {
      ForgetNamespace(name);
    }
  }
}

}  // namespace holdfast::check
