#include "tools/check/election_rules.h"

#include <algorithm>
#include <variant>

namespace holdfast::check {

std::string ElectionRules::Observe(const core::Batch& batch, const core::Applied& applied,
                                   bool /*backlog*/) {
  const std::string broken = Judge(batch, applied);
  return broken.empty() ? broken : broken + " (batch " + std::to_string(batch.index) + ")";
}

std::string ElectionRules::Judge(const core::Batch& batch, const core::Applied& applied) {
  accepted_.clear();
  std::vector<Proclamation> refused;
  for (std::size_t i = 0; i < batch.commands.size(); ++i) {
    const core::Command& command = batch.commands[i];
    if (const auto* acquire = std::get_if<core::Acquire>(&command.body);
        acquire != nullptr && acquire->campaign) {
      campaign_values_.emplace(acquire->lease_id, acquire->value);
    } else if (const auto* outcome = std::get_if<core::Proclaimed>(&applied.outcomes[i])) {
      const auto& proclaim = std::get<core::Proclaim>(command.body);
      Proclamation proclamation{{command.name_space, proclaim.resource},
                                {proclaim.lease_id, proclaim.value}};
      if (outcome->proclaimed) {
        accepted_.push_back(std::move(proclamation));
      } else if (IsCurrent(proclamation) && outcome->cause != core::Cause::kSessionExpired) {
        // A recovery ends sessions for their clients, while their leases stay until they expire.
        refused.push_back(std::move(proclamation));
      }
    }
  }
  for (const core::Event& event : applied.events) {
    if (std::string broken = OnEvent(event); !broken.empty()) {
      return broken;
    }
  }
  if (!accepted_.empty()) {
    return "election: observers of " + accepted_.front().election.second + " miss a new value";
  }
  for (const Proclamation& proclamation : refused) {
    if (IsCurrent(proclamation)) {
      return "election: the leader of " + proclamation.election.second + " cannot proclaim";
    }
  }
  return {};
}

std::string ElectionRules::OnEvent(const core::Event& event) {
  const Key election(event.name_space, event.resource);
  if (event.kind == core::EventKind::kProclaimed) {
    return OnProclaimed(event);
  }
  if (event.shared.has_value()) {  // A shared hold has no term, so it cannot proclaim either.
    return event.value.empty() ? ""
                               : "election: a shared hold of " + event.resource + " has a value";
  }
  if (event.kind == core::EventKind::kGranted) {
    const auto campaign = campaign_values_.find(event.capability);
    Term& term = terms_[election] = {event.capability, {}};
    if (event.of_key) {  // A Kubernetes Lease has its holder as its value, without a campaign.
      term.value = event.value;
    } else if (campaign != campaign_values_.end()) {
      term.value = campaign->second;
    }
  }
  const auto term = terms_.find(election);
  if (term == terms_.end() || term->second.lease_id != event.capability) {
    return {};
  }
  if (event.value != term->second.value) {
    return "election: " + event.resource + " has the value \"" + event.value + "\" instead of \"" +
           term->second.value + "\"";
  }
  if (event.kind == core::EventKind::kEnded) {
    terms_.erase(term);
  }
  return {};
}

std::string ElectionRules::OnProclaimed(const core::Event& event) {
  const Key election(event.name_space, event.resource);
  const auto asked = std::ranges::find(accepted_, election, &Proclamation::election);
  if (asked == accepted_.end() || asked->term.value != event.value) {
    return "election: " + event.resource + " gets a value that nobody has proclaimed";
  }
  if (!IsCurrent(*asked)) {
    return "I4: the value of " + event.resource + " is replaced with a lease that is not current";
  }
  terms_[election].value = event.value;
  accepted_.erase(asked);
  return {};
}

bool ElectionRules::IsCurrent(const Proclamation& proclamation) const {
  const auto term = terms_.find(proclamation.election);
  return term != terms_.end() && term->second.lease_id == proclamation.term.lease_id;
}

}  // namespace holdfast::check
