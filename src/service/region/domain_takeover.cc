// Carries out takeovers of domains. The rule that decides them is in takeover_decision.h.
#include "service/region/domain_takeover.h"

#include "common/base/check.h"

namespace holdfast::region {

TakeoverFacts DomainTakeover::CollectFacts(const core::Domain& domain, BootTime now) const {
  const core::LocalDomainState* state = local_.domains().Find(domain.name);
  const PeerRegions::Peer* owner = peers_.Find(domain.owner);
  TakeoverFacts facts{
      .validity = tier_.validity(),
      .takeover_delay = local_.options().takeover_delay,
      .known_to_all_regions = tier_.latest().IsKnownToAllRegions(local_.name()),
      .renewing_for = renewer_.RenewingFor(now),
      .owner_silent_for = tier_.RegionUnchangedFor(domain.owner, now),
      .owner_clock_drifts = owner != nullptr && owner->clock.drifts(),
      .released = domain.released,
      .released_to_this_region = domain.released && domain.successor == local_.name(),
      .released_by_this_region = domain.released && domain.owner == local_.name(),
      .domain_unchanged_for = tier_.DomainUnchangedFor(domain.name, now),
      .frozen = domain.frozen,
      .all_namespaces_fenced = domain.IsAllFenced()};
  if (state != nullptr && state->epoch == domain.epoch) {
    facts.ownership_logged = true;
    if (domain.promoted) {
      facts.promoted_ago = local_.machine().now() - state->since;
    }
  }
  return facts;
}

void DomainTakeover::PlanDueTakeovers(TierTxn& txn, BootTime now) const {
  for (const auto& [name, stored] : tier_.latest().domains) {
    const core::Domain& domain = stored.record;
    if (!domain.IsHeldBy(local_.name()) && !txn.domains().contains(name) &&
        DecideTakeover(CollectFacts(domain, now)) == TakeoverDecision::kTakeOver) {
      PlanTakeover(domain, txn);
    }
  }
}

void DomainTakeover::PlanTakeover(const core::Domain& domain, TierTxn& txn) const {
  HF_CHECK(!domain.IsHeldBy(local_.name()), "a region does not take over what it holds");
  HF_CHECK(tier_.latest().IsKnownToAllRegions(local_.name()),
           "a region takes nothing over before all others know it");
  core::Domain& taken = txn.EditDomain(domain.name);
  // An owner that releases a domain has already raised the floor to its last token.
  const RegionRecord* owner = tier_.latest().FindRegion(domain.owner);
  BeginEpochAfterLoss(taken, domain.released || owner == nullptr ? 0 : owner->region.ceiling);
  taken.owner = local_.name();
  taken.promoted =
      !domain.released || (domain.successor != local_.name() && domain.owner != local_.name());
  txn.RecordMove(domain.name,
                 taken.promoted ? core::move_cause::kPromotion : core::move_cause::kPlannedMove,
                 domain.owner);
  if (domain.released) {
    // The owner has waited for all leases to end, so nothing needs to be blocked.
    for (core::DomainNamespace& entry : taken.namespaces) {
      entry.initial_block = {};
    }
  } else {
    txn.RequireUnchanged(domain.owner);
  }
}

}  // namespace holdfast::region
