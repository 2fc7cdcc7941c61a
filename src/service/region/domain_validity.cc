// Tracks until when the leader may serve each domain, by renewals or by failsafe promises.
#include "service/region/domain_validity.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/base/planted.h"
#include "service/region/takeover_decision.h"

namespace holdfast::region {
namespace {

// The owner's counterpart of OwnerExpiryTime: it allows for a slow clock, and keeps the margin.
BootTime EndOfValidity(BootTime valid_from, Duration validity) {
  return valid_from + core::SubtractClockDrift(validity) - kSafetyMargin;
}

}  // namespace

const DomainValidity::Validity* DomainValidity::Find(std::string_view domain,
                                                     std::uint64_t epoch) const {
  const auto found = validities_.find(domain);
  return found != validities_.end() && found->second.epoch == epoch ? &found->second : nullptr;
}

// Validity never carries over from one epoch of a domain to another.
DomainValidity::Validity& DomainValidity::FindOrReset(const std::string& domain,
                                                      std::uint64_t epoch) {
  Validity& validity = validities_[domain];
  if (validity.epoch != epoch) {
    validity = {.epoch = epoch};
  }
  return validity;
}

std::vector<core::DomainEpoch> DomainValidity::ListActiveDomains() const {
  std::vector<core::DomainEpoch> active;
  for (const core::Domain& domain : local_.topology().domains) {
    if (local_.StateOf(domain.name).active) {
      active.push_back({domain.name, domain.epoch});
    }
  }
  return active;
}

std::vector<core::Domain> DomainValidity::ExtendByRenewal(const core::Topology& topology,
                                                          BootTime valid_from) {
  HF_CHECK(topology.HasSameContent(local_.topology()),
           "a response of the tier counts only after the log has committed it");
  std::vector<core::Domain> gained;
  for (const core::Domain& domain : topology.domains) {
    if (!domain.IsHeldBy(local_.name())) {
      continue;
    }
    if (Find(domain.name, domain.epoch) == nullptr) {
      gained.push_back(domain);
    }
    Validity& validity = FindOrReset(domain.name, domain.epoch);
    validity.renewed_until =
        std::max(validity.renewed_until, EndOfValidity(valid_from, topology.validity));
  }
  return gained;
}

void DomainValidity::ExtendByPromises(PeerRegions& peers, BootTime now) {
  if (!renewer_.NeedsFailsafe(now) || local_.domains().region() != local_.name() ||
      membership_.state() == MembershipState::kDeposed ||
      membership_.state() == MembershipState::kNameTaken) {
    return;
  }
  const std::vector<core::DomainEpoch> active = ListActiveDomains();
  if (active.empty()) {
    return;
  }
  peers.RequestPromises(local_.topology(), active, now);
  for (const core::DomainEpoch& domain : active) {
    if (const auto since = peers.PromisedSince(local_.topology(), domain, now)) {
      Validity& validity = FindOrReset(domain.name, domain.epoch);
      validity.promised_until =
          std::max(validity.promised_until, EndOfValidity(*since, tier_.validity()));
    }
  }
}

void DomainValidity::LogLapses(BootTime now) {
  core::NoteLapse command;
  bool changed = false;
  for (const core::DomainEpoch& domain : ListActiveDomains()) {
    const Validity* validity = Find(domain.name, domain.epoch);
    const bool was_lapsed = local_.StateOf(domain.name).lapsed;
    // A new leader gets time for its first renewal, so watches survive a change of leaders.
    const bool lapsed =
        validity != nullptr ? now >= validity->until() : was_lapsed || renewer_.IsOverdue(now);
    changed = changed || lapsed != was_lapsed;
    if (lapsed) {
      command.domains.push_back(domain.name);
    }
  }
  if (changed && !std::exchange(logging_lapses_, true)) {
    client_.Propose({{}, {}, std::move(command)},
                    [this](engine::Reply& /*reply*/, BootTime) { logging_lapses_ = false; });
  }
}

bool DomainValidity::Serves(std::string_view domain, std::uint64_t epoch, BootTime now) const {
  const core::Machine& machine = local_.machine();
  const core::LocalDomainState* state = machine.domains().Find(domain);
  const Validity* validity = Find(domain, epoch);
  return state != nullptr && state->active && state->epoch == epoch &&
         !state->IsQuiet(machine.now()) && validity != nullptr &&
         (now < validity->until() || Planted(Bug::kServedPastValidity));
}

std::string DomainValidity::WhyNotServed(std::string_view domain) const {
  const core::LocalDomainState* state = local_.domains().Find(domain);
  if (state != nullptr && state->active && state->IsQuiet(local_.machine().now())) {
    return "is paused until a failsafe promise to another region expires";
  }
  if (membership_.state() == MembershipState::kUnknown && membership_.last_error().empty()) {
    return "the region's new leader has not renewed its ownership in the global tier yet";
  }
  const std::string problem = membership_.DescribeProblem();
  return "the region's ownership has expired, and not all other regions have agreed to failsafe "
         "mode: " +
         (problem.empty() ? "renewals are late" : problem);
}

void DomainValidity::Describe(core::ActiveDomainView& view, BootTime now) const {
  if (const Validity* validity = Find(view.name, view.epoch)) {
    view.valid_for = std::max(validity->until() - now, Duration{});
    view.by_promises = now >= validity->renewed_until && now < validity->until();
  }
}

void DomainValidity::Describe(engine::RegionStats& stats, BootTime now) const {
  if (const std::optional<BootTime> renewed_at = renewer_.renewed_at()) {
    stats.validity_left = std::max(EndOfValidity(*renewed_at, tier_.validity()) - now, Duration{});
  }
  for (const auto& [name, validity] : validities_) {
    if (Serves(name, validity.epoch, now)) {
      ++stats.domains_served;
      stats.domains_in_failsafe += now >= validity.renewed_until ? 1 : 0;
    }
  }
}

}  // namespace holdfast::region
