// Steward: the namespaces of domains, whose policies are in the global tier first (G8), and
// aliases.
#include <algorithm>

#include "region/steward.h"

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
                                            Draft& draft) {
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
// first, with room for what this region grants meanwhile.
std::optional<Steward::Answer> Steward::Run(Errand& errand, core::SetAlias& alias, Draft& draft,
                                            BootTime now) {
  constexpr core::Token kRoom = core::Token{1} << 22U;
  if (alias.target.empty() && renewed_at_.value_or(BootTime{}) < errand.arrived) {
    renew_at_ = now;  // local tokens are to go on above all ceilings, as those are now
    return std::nullopt;
  }
  const core::Domain* domain = core::FindNamed(log().world().domains, core::DomainOf(alias.target));
  if (!errand.logged && !alias.target.empty() && FindLogged(alias.target) != nullptr) {
    alias.floor = alias.floor != 0 ? alias.floor : member_.machine().last_token() + kRoom;
    const core::Region* home = core::FindNamed(log().world().regions, domain->owner);
    if (home != nullptr && home->name != options_.name) {
      core::SteerRegions raise;
      raise.verb = core::SteerVerb::kRaiseFloor;
      raise.domain = domain->name;
      raise.floor = alias.floor;
      courier_.Send(*home, core::Command{errand.command.principal, {}, raise}, now + V(),
                    Await(errand, [this](Errand& asked, engine::Reply& reply) {
                      const auto* steered = OutcomeIn<core::Steered>(reply);
                      asked.acted = false;
                      asked.logged =
                          steered != nullptr && steered->result == core::SteerResult::kDone;
                      if (!asked.logged) {
                        asked.answer = Undone(asked, "the region of the domain has not agreed");
                      }
                    }));
      return std::nullopt;
    }
    if (!RaiseFloor(draft, domain->name, alias.floor)) {
      return std::nullopt;
    }
    // The floor has raised this log's own tokens: they are the domain's.
    alias.floor = core::kTokenMax;
  }
  courier_.Log(errand.command, Await(errand, [](Errand& asked, engine::Reply& reply) {
                 asked.answer = std::move(reply.answer);
               }));
  return std::nullopt;
}

}  // namespace holdfast::region
