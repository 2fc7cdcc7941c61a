// Steward: the namespaces of domains, whose policies are in the global tier first (G8), and
// aliases.
#include <algorithm>

#include "service/region/region_controller.h"

namespace holdfast::region {
namespace {

constexpr Duration kPromiseMax = Seconds(172'800);

std::string DomainName(const std::string& name_space) {
  return std::string(core::DomainOf(name_space));
}

core::Outcome Changed(core::NamespaceResult result, const core::Policy& policy = {}) {
  return core::NamespaceChanged{result, policy};
}

}  // namespace

const core::DomainNamespace* Steward::FindLogged(const std::string& name_space) const {
  const core::Domain* domain = core::FindNamed(log().world().domains, core::DomainOf(name_space));
  return domain == nullptr ? nullptr : core::FindNamed(domain->namespaces, name_space);
}

// Takes out what the log has deleted, and shortens P when nothing is left of an earlier policy.
void Steward::TidyNamespaces(Draft& draft, const core::Domain& domain, BootTime now) {
  const core::Domain* logged = core::FindNamed(log().world().domains, domain.name);
  if (logged == nullptr || *logged != domain || !log().Find(domain.name)->adopted ||
      draft.domains().contains(domain.name)) {
    return;
  }
  const Timestamp time = member_.machine().now();
  for (const core::DomainNamespace& entry : domain.namespaces) {
    if (!log().HasNamespace(entry.name)) {
      std::erase_if(draft.EditDomain(domain.name).namespaces,
                    [&](const core::DomainNamespace& one) { return one.name == entry.name; });
      continue;
    }
    const Duration enough = core::PromiseOf(entry.policy);
    if (entry.promise <= enough) {
      continue;
    }
    // What is renewed in a namespace that has become fenced promises nothing.
    const bool outlived = enough == Duration{} && StillFor(DomainSighting(domain.name), now) >=
                                                      core::Stretched(entry.promise) + V();
    if ((outlived ? log().BlockedFor(entry.name, time) : log().LongestRunning(entry.name, time)) <=
        enough) {
      core::FindNamed(draft.EditDomain(domain.name).namespaces, entry.name)->promise = enough;
    }
  }
}

std::optional<Steward::Answer> Steward::Run(Errand& errand, const core::ChangeNamespace& change,
                                            Draft& draft, BootTime now) {
  const core::Domain* domain = fresh_.FindDomain(DomainName(change.name));
  if (domain != nullptr && (domain->owner != options_.name || domain->released)) {
    return Undone(errand, "domain " + domain->name + " is not with this region any more");
  }
  const core::Standing* standing = log().Find(DomainName(change.name));
  if (domain != nullptr &&
      (standing == nullptr || !standing->adopted || standing->epoch != domain->epoch)) {
    return std::nullopt;  // the log is about to hear of it
  }
  if (FindLogged(change.name) != nullptr && !log().HasNamespace(change.name)) {
    tidy_at_ = BootTime{};
    return std::nullopt;  // the tier is
  }
  if (!errand.audited &&
      (change.verb != core::NamespaceVerb::kDelete || FindLogged(change.name) == nullptr)) {
    return Audit(errand, change, now);
  }
  switch (change.verb) {
    case core::NamespaceVerb::kCreate:
      return Create(errand, change, draft);
    case core::NamespaceVerb::kSet:
      return Set(change, draft);
    case core::NamespaceVerb::kDelete:
      break;
  }
  return Delete(errand);
}

// A change of the tier reaches the log in a LearnWorld, which names nobody. So the command itself
// is logged first, where it changes nothing, and no change can be missing from the audit log.
std::optional<Steward::Answer> Steward::Audit(Errand& errand, const core::ChangeNamespace& change,
                                              BootTime now) {
  if (change.verb != core::NamespaceVerb::kDelete) {
    Draft unused(fresh_, options_.name, {});
    std::optional<Answer> answer = change.verb == core::NamespaceVerb::kCreate
                                       ? Create(errand, change, unused)
                                       : Set(change, unused);
    if (!answer.has_value() && !IsRenewed(now)) {
      return std::nullopt;  // the tier would not take the change
    }
    const auto* changed =
        answer.has_value()
            ? std::get_if<core::NamespaceChanged>(std::get_if<core::Outcome>(&*answer))
            : nullptr;
    if (answer.has_value() &&
        (changed == nullptr || changed->result == core::NamespaceResult::kLimit)) {
      return answer;  // the log cannot tell that the change is refused, and would record a success
    }
  }
  courier_.Log({errand.command.principal, {}, change},
               Await(errand, [this](Errand& asked, engine::Reply& reply) {
                 asked.acted = false;
                 asked.audited = true;
                 if (const auto* error = std::get_if<Error>(&reply.answer)) {
                   asked.answer =
                       Undone(asked, "its log has not taken the command (" + error->message + ")");
                 }
               }));
  return std::nullopt;
}

// The first namespace of a domain makes the domain.
std::optional<Steward::Answer> Steward::Create(const Errand& errand,
                                               const core::ChangeNamespace& change,
                                               Draft& draft) const {
  const core::Policy policy = core::Patched({}, change.patch);
  if (const Status valid = core::ValidatePolicy(policy); !valid.ok()) {
    return valid.error();
  }
  if (const core::DomainNamespace* logged = FindLogged(change.name); logged != nullptr) {
    const bool made = errand.acted && logged->policy == policy;
    return Changed(made ? core::NamespaceResult::kOk : core::NamespaceResult::kExists,
                   logged->policy);
  }
  const core::Domain* present = fresh_.FindDomain(DomainName(change.name));
  if (present != nullptr && core::FindNamed(present->namespaces, change.name) != nullptr) {
    return std::nullopt;
  }
  if (present == nullptr ? fresh_.domains.size() >= core::kDomainsMax
                         : present->namespaces.size() >= core::kDomainNamespacesMax) {
    return Changed(core::NamespaceResult::kLimit);
  }
  core::Domain& domain = draft.EditDomain(DomainName(change.name));
  if (present == nullptr) {
    domain.epoch = 1;
    domain.owner = options_.name;
    draft.RecordMove(domain.name, core::move_cause::kCreated, {});
    draft.EditRoll();  // so that two regions cannot both make the last one that fits
    // A tier that was rebuilt without some region may have forgotten a domain of this name.
    for (const auto& [name, stored] : fresh_.regions) {
      const core::Token ceiling = fresh_.roll.record.era > 1 ? stored.record.region.ceiling : 0;
      domain.floor = std::max(domain.floor, ceiling);
    }
  }
  domain.namespaces.push_back({change.name, policy, core::PromiseOf(policy)});
  return std::nullopt;
}

std::optional<Steward::Answer> Steward::Set(const core::ChangeNamespace& change,
                                            Draft& draft) const {
  const core::DomainNamespace* logged = FindLogged(change.name);
  const core::Domain* present = fresh_.FindDomain(DomainName(change.name));
  const core::DomainNamespace* entry =
      present == nullptr ? nullptr : core::FindNamed(present->namespaces, change.name);
  if (logged == nullptr || entry == nullptr) {
    return Changed(core::NamespaceResult::kNotFound);
  }
  const core::Policy policy = core::Patched(entry->policy, change.patch);
  if (const Status valid = core::ValidatePolicy(policy); !valid.ok()) {
    return valid.error();
  }
  if (policy == entry->policy) {
    return policy == logged->policy
               ? std::optional<Answer>(Changed(core::NamespaceResult::kOk, policy))
               : std::nullopt;
  }
  core::DomainNamespace& next =
      *core::FindNamed(draft.EditDomain(present->name).namespaces, change.name);
  next.policy = policy;
  if (policy.protection == core::Guarantee::kAdvisory) {
    // What runs, and what is granted until the log has the change, goes on under the new policy.
    const Duration ttl = std::max({policy.ttl_max, logged->policy.ttl_max, entry->policy.ttl_max,
                                   log().LongestRunning(change.name, member_.machine().now())});
    next.promise = std::min(std::max(ttl + policy.lock_delay, next.promise), kPromiseMax);
  }
  return std::nullopt;
}

// The log first, which knows whether it is empty; TidyNamespaces tells the tier.
std::optional<Steward::Answer> Steward::Delete(Errand& errand) {
  const std::string& name = *core::ScopeOf(errand.command);
  if (FindLogged(name) == nullptr) {
    return Changed(errand.logged ? core::NamespaceResult::kOk : core::NamespaceResult::kNotFound);
  }
  errand.audited = true;
  core::Command command = errand.command;
  command.name_space = name;
  command.domain_epoch = log().Find(DomainName(name))->epoch;
  courier_.Log(std::move(command), Await(errand, [](Errand& asked, engine::Reply& reply) {
                 const auto* changed = OutcomeIn<core::NamespaceChanged>(reply);
                 asked.logged = changed != nullptr && changed->Succeeded();
                 if (!asked.logged) {
                   asked.answer = std::move(reply.answer);
                 }
               }));
  return std::nullopt;
}

bool Steward::RaiseFloor(Draft& draft, const std::string& domain, core::Token floor) const {
  const core::Domain* logged = core::FindNamed(log().world().domains, domain);
  if (logged->floor >= floor && log().Find(domain)->adopted) {
    return true;
  }
  const core::Domain* present = fresh_.FindDomain(domain);
  if (present != nullptr && present->owner == options_.name && !present->released &&
      present->floor < floor) {
    draft.EditDomain(domain).floor = floor;
  }
  return false;
}

// Resources have seen the tokens of the local namespace, so those of the domain are put above them
// first, with room for what this region grants meanwhile. Returns whether that is done.
bool Steward::RaiseTargetFloor(Errand& errand, core::SetAlias& alias, Draft& draft, BootTime now) {
  constexpr core::Token kRoom = core::Token{1} << 22U;
  if (errand.logged) {
    return true;
  }
  const core::Domain* domain = core::FindNamed(log().world().domains, core::DomainOf(alias.target));
  alias.floor = alias.floor != 0 ? alias.floor : member_.machine().last_token() + kRoom;
  const core::Region* home = core::FindNamed(log().world().regions, domain->owner);
  if (home == nullptr || home->name == options_.name) {
    return RaiseFloor(draft, domain->name, alias.floor);
  }
  core::SteerRegions raise;
  raise.verb = core::SteerVerb::kRaiseFloor;
  raise.domain = domain->name;
  raise.floor = alias.floor;
  courier_.Send(*home, core::Command{errand.command.principal, {}, raise}, now + V(),
                Await(errand, [this](Errand& asked, engine::Reply& reply) {
                  const auto* steered = OutcomeIn<core::Steered>(reply);
                  asked.acted = false;
                  asked.logged = steered != nullptr && steered->result == core::SteerResult::kDone;
                  if (!asked.logged) {
                    asked.answer = Undone(asked, "the region of the domain has not agreed");
                  }
                }));
  return false;
}

// G13: the tier hears of a change before the log applies it, and has the result before the answer.
std::optional<Steward::Answer> Steward::Run(Errand& errand, core::SetAlias& alias, Draft& draft,
                                            BootTime now) {
  const AliasState state = AliasStateOf(log());
  const bool recorded = state == AliasState::kSettled;
  if (errand.alias_answer.has_value()) {
    if (recorded && !alias_recorder_.IsRecorded(alias.name)) {
      return std::nullopt;
    }
    return std::move(errand.alias_answer);
  }
  if (state == AliasState::kRestoring && !alias_restorer_.NeedsConfirmation()) {
    return Undone(errand,
                  "its aliases are still being restored, as `holdfast region status` shows");
  }
  if (state == AliasState::kNotJoined || alias_recorder_.IsBusy()) {
    return std::nullopt;
  }
  const bool removes = alias.target.empty();
  if (removes && renewed_at_.value_or(BootTime{}) < errand.arrived) {
    renew_at_ = now;  // local tokens are to go on above all ceilings, as those are now
    return std::nullopt;
  }
  const bool has_target = !removes && FindLogged(alias.target) != nullptr;
  if (has_target && !RaiseTargetFloor(errand, alias, draft, now)) {
    return std::nullopt;
  }
  if (recorded && (log().aliases().contains(alias.name) ? removes : has_target)) {
    if (!removes && read_.aliases.record.entries.size() >= AliasRecorder::kEntriesMax &&
        !errand.acted) {
      return Changed(core::NamespaceResult::kLimit);
    }
    errand.acted = true;
    if (!alias_recorder_.Announce(alias, renewed_at_.value_or(BootTime{}), now)) {
      renew_at_ = now;
      return std::nullopt;
    }
  }
  core::Command command = errand.command;
  if (has_target && !errand.logged) {
    // The domain is this region's, so its floor has raised this log's own tokens.
    std::get<core::SetAlias>(command.body).floor = core::kTokenMax;
  }
  alias_recorder_.Log(std::move(command), Await(errand, [](Errand& asked, engine::Reply& reply) {
                        const bool failed = std::holds_alternative<Error>(reply.answer);
                        (failed ? asked.answer : asked.alias_answer) = std::move(reply.answer);
                      }));
  return std::nullopt;
}

}  // namespace holdfast::region
