// Tells the holder of a lease that ended with a move of its domain what has happened.
#include "service/region/lost_leases.h"

#include <algorithm>

#include <fmt/core.h>

#include "service/core/domains/domains.h"

namespace holdfast::region {
namespace {

template <typename Body>
core::Cause* CauseInReportOf([[maybe_unused]] core::Outcome& outcome) {
  constexpr core::Held kHeld = Body::kFacts.caller_holds;
  if constexpr (kHeld == core::Held::kLease || kHeld == core::Held::kSession) {
    auto* report = std::get_if<typename Body::Report>(&outcome);
    return report == nullptr ? nullptr : &report->cause;
  } else {
    return nullptr;
  }
}

// Returns null unless the outcome is that of a request which names a lease or a session.
template <typename... Body>
core::Cause* CauseOfHolderRequest(core::Outcome& outcome, core::Types<Body...> /*commands*/) {
  core::Cause* cause = nullptr;
  const bool found = (((cause = CauseInReportOf<Body>(outcome)) != nullptr) || ...);
  return found ? cause : nullptr;
}

std::string DescribeLastMove(const TierSnapshot& tier, const core::Domain& domain) {
  const auto moves = tier.moves.find(domain.name);
  if (moves == tier.moves.end() || moves->second.empty() ||
      moves->second.back().epoch != domain.epoch) {
    return fmt::format("domain {} began epoch {} in region {}", domain.name, domain.epoch,
                       domain.owner);
  }
  const core::DomainMove& move = moves->second.back();
  if (move.cause == core::move_cause::kRecovery) {
    return fmt::format("domain {} was recovered in region {}", domain.name, move.to);
  }
  return fmt::format("domain {} {} from region {} to region {}", domain.name,
                     move.cause == core::move_cause::kPromotion ? "failed over" : "moved",
                     move.from, move.to);
}

}  // namespace

void ExplainLostLease(const core::Machine& machine, const TierSnapshot& tier,
                      const std::string& domain, core::Outcome& outcome) {
  constexpr Duration kLongestGrace = Seconds(60);
  core::Cause* cause = CauseOfHolderRequest(outcome, core::Messages::Commands{});
  if (cause == nullptr || *cause != core::Cause::kNeverHeld) {
    return;
  }
  const core::Domain* known = machine.domains().topology().FindDomain(domain);
  if (known == nullptr || known->epoch == 1) {
    return;
  }
  Duration longest{};
  for (const core::DomainNamespace& entry : known->namespaces) {
    longest = std::max({longest, entry.policy.ttl_max, entry.promotion_block});
  }
  if (machine.now() - machine.domains().Find(domain)->since > longest + kLongestGrace) {
    return;
  }
  *cause = core::Cause::kBroken;
  if (auto* renewal = std::get_if<core::NotRenewed>(&outcome)) {
    renewal->reason = DescribeLastMove(tier, *known) + ", which ended all of its earlier leases";
  }
}

}  // namespace holdfast::region
