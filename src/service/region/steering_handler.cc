// The steps of `holdfast region move`, `promote`, `freeze` and `remove`.
#include "service/region/steering_handler.h"

#include <algorithm>
#include <utility>

#include <fmt/core.h>

#include "common/base/check.h"

namespace holdfast::region {

using core::Steered;

std::optional<Steered> SteeringHandler::Run(AdminRequest& request, TierTxn& txn,
                                            BootTime now) const {
  const auto& steer = std::get<core::SteerRegions>(request.command.body);
  HF_CHECK(steer.verb != core::SteerVerb::kRecover, "RecoveryHandler handles recoveries");
  if (steer.verb == core::SteerVerb::kRemove) {
    return Remove(steer.region, txn);
  }
  const core::Domain* logged = local_.topology().FindDomain(steer.domain);
  const core::Domain* latest = tier_.latest().FindDomain(steer.domain);
  if (logged == nullptr || latest == nullptr) {
    return Steered::Refused("there is no domain " + steer.domain);
  }
  if (!steer.region.empty() && local_.topology().FindRegion(steer.region) == nullptr) {
    return Steered::Refused("there is no region " + steer.region);
  }
  if (steer.verb == core::SteerVerb::kMove) {
    return Move(request, *logged, steer.region, now);
  }
  if (steer.verb == core::SteerVerb::kPromote) {
    return logged->IsHeldBy(local_.name()) ? DescribeOwnDomain(*logged, now)
                                           : Promote(*latest, steer.force, txn, now);
  }
  if (steer.verb == core::SteerVerb::kRaiseFloor) {
    return RaiseTokenFloor(local_, tier_.latest(), steer.domain, steer.floor, txn)
               ? std::optional(Steered::Done({}))
               : std::nullopt;
  }
  const bool frozen = steer.verb == core::SteerVerb::kFreeze;
  if (latest->frozen != frozen) {
    txn.EditDomain(steer.domain).frozen = frozen;
  } else if (logged->frozen == frozen) {
    return Steered::Done(frozen ? "automatic failover is off for domain " + steer.domain
                                : "automatic failover is on for domain " + steer.domain);
  }
  return std::nullopt;
}

Steered SteeringHandler::DescribeOwnDomain(const core::Domain& domain, BootTime now) const {
  const std::string where = fmt::format("domain {} is in region {}", domain.name, local_.name());
  return validity_.Serves(domain.name, domain.epoch, now)
             ? Steered::Done(fmt::format("{}, under epoch {}", where, domain.epoch))
             : Steered::Pending(where + ", and " + validity_.WhyNotServed(domain.name));
}

Steered SteeringHandler::DescribeDrain(const std::string& domain) const {
  std::string message = "domain " + domain + " is draining";
  if (const std::string error = runs_.LastError(domain); !error.empty()) {
    message += fmt::format(", and region {} has not taken its records of runs: {}",
                           local_.StateOf(domain).successor, error);
  } else if (!runs_.IsNearlyCopied(domain)) {
    message += ", and its records of runs are being copied";
  }
  return Steered::Pending(std::move(message));
}

std::string SteeringHandler::WhyNotMove(const std::string& domain, const std::string& region,
                                        BootTime now) const {
  if (region == local_.name()) {
    return {};
  }
  if (tier_.latest().FindRegion(region) != nullptr &&
      tier_.RegionUnchangedFor(region, now) > tier_.validity() / 2) {
    return "region " + region + " is not renewing in the global tier, so it may be down";
  }
  const core::LocalDomainState* state = local_.domains().Find(domain);
  return state == nullptr || state->successor == region ? "" : runs_.WhyNotCopy(domain, region);
}

// This only starts the drain, or cancels it if `to` is this region. DomainHandover does the rest.
// The router sends a move to the domain's current owner, so the new owner gives the final response.
std::optional<Steered> SteeringHandler::Move(AdminRequest& request, const core::Domain& domain,
                                             const std::string& to, BootTime now) const {
  const core::LocalDomainState& state = local_.StateOf(domain.name);
  if (!state.active) {
    return Steered::Pending("domain " + domain.name + " is moving");
  }
  const std::string successor = to == local_.name() ? "" : to;
  if (state.successor == successor) {
    return successor.empty() ? DescribeOwnDomain(domain, now) : DescribeDrain(domain.name);
  }
  if (std::string why_not = WhyNotMove(domain.name, to, now); !why_not.empty()) {
    return Steered::Refused(std::move(why_not));
  }
  if (!successor.empty() && tier_.latest().FindRegion(to) != nullptr &&
      !tier_.latest().IsKnownToAllRegions(to)) {
    return Steered::Pending("not every region has seen yet that " + to + " has joined");
  }
  if (!successor.empty() && runs_.AwaitsProbes(domain.name)) {
    return Steered::Pending("waiting for the other regions to respond");
  }
  const core::DrainDomain drain{{}, {domain.name, domain.epoch}, successor};
  client_.Propose({request.command.principal, {}, drain},
                  request.Await([](AdminRequest& /*same*/, engine::Reply& /*reply*/) {}));
  return std::nullopt;
}

// Unlike an automatic promotion, this ignores a freeze, clock drift and the takeover delay. With
// `force` it does not even wait for the owner's validity to end, so two regions may grant at once.
std::optional<Steered> SteeringHandler::Promote(const core::Domain& domain, bool force,
                                                TierTxn& txn, BootTime now) const {
  if (domain.IsHeldBy(local_.name())) {
    return std::nullopt;  // The tier has the promotion, and the log is about to get it.
  }
  const TakeoverFacts facts = takeover_.CollectFacts(domain, now);
  if (!facts.known_to_all_regions) {
    return Steered::Refused("not every region has seen yet that " + local_.name() + " has joined");
  }
  if (facts.IsPartyToRelease() || force || HasOwnerExpired(facts)) {
    takeover_.PlanTakeover(domain, txn);
    return std::nullopt;
  }
  return tier_.IsRenewing(domain.owner, now)
             ? Steered::Refused(fmt::format(
                   "region {} is alive and still owns domain {}: move the domain instead",
                   domain.owner, domain.name))
             : Steered::Pending("waiting for the ownership of region " + domain.owner +
                                " to expire");
}

// A region may be removed if it owns nothing, and the logs of all other regions know that (rule
// G11). The decision uses the tier's last response, because watch events may have gaps.
std::optional<Steered> SteeringHandler::Remove(const std::string& region, TierTxn& txn) const {
  const TierSnapshot& read = tier_.last_read();
  const RegionRecord* record = read.FindRegion(region);
  if (record == nullptr) {
    return Steered::Refused("there is no region " + region);
  }
  if (record->removed) {
    return Steered::Done("region " + region + " has been removed");
  }
  if (region == local_.name()) {
    return Steered::Refused("a region cannot remove itself: send the command to another region");
  }
  etcd::Revision last_change = 0;
  for (const auto& [name, stored] : read.domains) {
    if (stored.record.owner == region) {
      return Steered::Refused("region " + region + " still owns domain " + name);
    }
    last_change = std::max(last_change, stored.revision);
  }
  for (const auto& [name, stored] : read.regions) {
    if (name != region && !stored.record.removed && stored.record.logged_revision < last_change) {
      return Steered::Pending("region " + name +
                              " has not yet seen the latest change of domain ownership");
    }
  }
  // The guards come from latest(), so they protect the decision only if the record is the same.
  if (tier_.latest().regions.at(region).revision == read.regions.at(region).revision) {
    txn.EditMeta();
    txn.EditRegion(region).removed = true;
  }
  return std::nullopt;
}

bool RaiseTokenFloor(const LocalRegion& local, const TierSnapshot& tier, const std::string& domain,
                     core::Token floor, TierTxn& txn) {
  const core::Domain* logged = local.topology().FindDomain(domain);
  HF_CHECK(logged != nullptr, "the log knows the domain whose floor is raised");
  if (logged->floor >= floor && local.StateOf(domain).active) {
    return true;
  }
  const core::Domain* latest = tier.FindDomain(domain);
  if (latest != nullptr && latest->IsHeldBy(local.name()) && latest->floor < floor) {
    txn.EditDomain(domain).floor = floor;
  }
  return false;
}

}  // namespace holdfast::region
