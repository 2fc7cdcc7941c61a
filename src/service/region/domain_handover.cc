// Releases a drained domain to its successor: the old owner's side of a planned move.
#include "service/region/domain_handover.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/base/log.h"

namespace holdfast::region {

// The successor has one transaction in flight at a time. If it learns of the release during one of
// its renewals, its takeover must wait, and nobody serves meanwhile. Its next renewal leaves a
// quarter of the validity after the last one, which this region saw up to one and a half round
// trips late, and the release takes as long to get there. A domain with only fenced namespaces is
// served here until its release, so it is best released just after one of the successor's renewals.
bool DomainHandover::ShouldPostponeRelease(const core::Domain& domain, BootTime now) const {
  const Duration since_renewal =
      tier_.RegionUnchangedFor(local_.StateOf(domain.name).successor, now);
  return domain.IsAllFenced() && since_renewal + 3 * renewer_.round_trip() >= tier_.validity() / 4;
}

// Two validities leave time for a change of leaders in the successor's region.
void DomainHandover::CancelStalledMoves(BootTime now) {
  for (const core::Domain& domain : local_.topology().domains) {
    const core::LocalDomainState& state = local_.StateOf(domain.name);
    if (!state.active || runs_.StalledFor(domain.name, now) < 2 * tier_.validity() ||
        std::exchange(cancelling_, true)) {
      continue;
    }
    log::Warning(
        "a move is cancelled, because its records of runs cannot be copied domain={} to={} "
        "error=\"{}\"",
        domain.name, state.successor, runs_.LastError(domain.name));
    client_.Propose({{}, {}, core::DrainDomain{{}, {domain.name, domain.epoch}, {}}},
                    [this](engine::Reply& /*reply*/, BootTime) { cancelling_ = false; });
  }
}

void DomainHandover::ReleaseDrainedDomains(BootTime now) {
  if (is_releasing() || cancelling_ || !renewer_.IsRenewed(now) || renewer_.has_open_request()) {
    return;
  }
  const BootTime since = std::exchange(postponed_since_, std::nullopt).value_or(now);
  for (const core::Domain& domain : local_.topology().domains) {
    if (!local_.domains().IsDrained(domain.name, local_.machine().now()) ||
        !runs_.IsNearlyCopied(domain.name)) {
      continue;
    }
    if (now - since < tier_.validity() / 4 && ShouldPostponeRelease(domain, now)) {
      postponed_since_ = since;
      continue;
    }
    ++releasing_;
    client_.Propose({{}, {}, core::ReleaseDomain{{}, {domain.name, domain.epoch}}},
                    [this](engine::Reply& /*reply*/, BootTime) { --releasing_; });
  }
}

void DomainHandover::PlanReleases(TierTxn& txn, BootTime now) const {
  for (const auto& [name, stored] : tier_.latest().domains) {
    const core::LocalDomainState* state = local_.domains().Find(name);
    if (!stored.record.IsHeldBy(local_.name()) || state == nullptr || !state->released ||
        state->epoch != stored.record.epoch) {
      continue;
    }
    HF_CHECK(!state->active,
             "the log stops serving a domain before the tier learns of its release");
    // Nobody serves the domain now, so this region soon takes it back if the copy does not end.
    const bool is_copied = runs_.IsCopied(name);
    if (!is_copied && runs_.StalledFor(name, now) < tier_.validity()) {
      continue;
    }
    core::Domain& released = txn.EditDomain(name);
    released.released = true;
    released.successor = is_copied ? state->successor : local_.name();
    released.floor = std::max(released.floor, local_.machine().last_token());
  }
}

}  // namespace holdfast::region
