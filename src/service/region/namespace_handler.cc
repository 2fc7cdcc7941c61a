// Creates, changes and deletes the namespaces of domains, in the global tier and in the log.
#include "service/region/namespace_handler.h"

#include <algorithm>
#include <string>
#include <utility>

#include "common/base/check.h"

namespace holdfast::region {
namespace {

std::string DomainNameOf(const core::ChangeNamespace& change) {
  return std::string(core::DomainOf(change.name));
}

core::Outcome NamespaceOutcome(core::NamespaceResult result, const core::Policy& policy = {}) {
  return core::NamespaceChanged{result, policy};
}

}  // namespace

std::optional<AdminResponse> NamespaceHandler::Run(AdminRequest& request, TierTxn& txn,
                                                   BootTime now) {
  const auto& change = std::get<core::ChangeNamespace>(request.command.body);
  const core::Domain* domain = tier_.latest().FindDomain(DomainNameOf(change));
  if (domain != nullptr && !domain->IsHeldBy(local_.name())) {
    return request.MakeFailure("domain " + domain->name + " is no longer in this region");
  }
  const core::LocalDomainState* state = local_.domains().Find(DomainNameOf(change));
  if (domain != nullptr && (state == nullptr || !state->active || state->epoch != domain->epoch)) {
    return std::nullopt;  // The log has not caught up with the tier yet.
  }
  const bool in_topology = local_.topology().FindNamespace(change.name) != nullptr;
  if (in_topology && !local_.domains().HasNamespace(change.name)) {
    next_cleanup_at_ = BootTime{};
    return std::nullopt;  // The log has deleted the namespace, and the tier still has it.
  }
  // Delete proposes the caller's own command, which needs no separate audit entry.
  if (!request.audited && (change.verb != core::NamespaceVerb::kDelete || !in_topology)) {
    return Audit(request, change, now);
  }
  switch (change.verb) {
    case core::NamespaceVerb::kCreate:
      return Create(request, change, txn);
    case core::NamespaceVerb::kSet:
      return SetPolicy(change, txn);
    case core::NamespaceVerb::kDelete:
      break;
  }
  return Delete(request, change);
}

// A change of the tier reaches the log in a LearnTopology, which names no caller. So the command
// itself is logged first, where it changes nothing, and no change can be missing from the audit
// log.
std::optional<AdminResponse> NamespaceHandler::Audit(AdminRequest& request,
                                                     const core::ChangeNamespace& change,
                                                     BootTime now) {
  if (change.verb != core::NamespaceVerb::kDelete) {
    TierTxn dry_run(tier_.latest(), local_.name(), {});
    std::optional<AdminResponse> response = change.verb == core::NamespaceVerb::kCreate
                                                ? Create(request, change, dry_run)
                                                : SetPolicy(change, dry_run);
    if (!response.has_value() && !renewer_.IsRenewed(now)) {
      return std::nullopt;  // The tier would not accept the change now.
    }
    const auto* changed =
        response.has_value()
            ? std::get_if<core::NamespaceChanged>(std::get_if<core::Outcome>(&*response))
            : nullptr;
    if (response.has_value() &&
        (changed == nullptr || changed->result == core::NamespaceResult::kLimit)) {
      return response;  // The log cannot tell that this is refused, and would record a success.
    }
  }
  client_.Propose({request.command.principal, {}, change},
                  request.Await([](AdminRequest& same, engine::Reply& reply) {
                    same.may_have_effect = false;
                    same.audited = true;
                    if (const auto* error = std::get_if<Error>(&reply.answer)) {
                      same.response = same.MakeFailure("its log did not accept the command (" +
                                                       error->message + ")");
                    }
                  }));
  return std::nullopt;
}

// The first namespace of a domain also creates the domain, in this region.
std::optional<AdminResponse> NamespaceHandler::Create(const AdminRequest& request,
                                                      const core::ChangeNamespace& change,
                                                      TierTxn& txn) const {
  const core::Policy policy = core::Patched({}, change.patch);
  if (const Status valid = core::ValidateDomainPolicy(policy); !valid.ok()) {
    return valid.error();
  }
  if (const core::DomainNamespace* logged = local_.topology().FindNamespace(change.name)) {
    const bool created = request.may_have_effect && logged->policy == policy;
    return NamespaceOutcome(created ? core::NamespaceResult::kOk : core::NamespaceResult::kExists,
                            logged->policy);
  }
  const TierSnapshot& latest = tier_.latest();
  const core::Domain* existing = latest.FindDomain(DomainNameOf(change));
  if (existing != nullptr && core::FindByName(existing->namespaces, change.name) != nullptr) {
    return std::nullopt;  // The tier has the namespace, and the log is about to get it.
  }
  if (existing == nullptr ? latest.domains.size() >= core::kDomainsMax
                          : existing->namespaces.size() >= core::kDomainNamespacesMax) {
    return NamespaceOutcome(core::NamespaceResult::kLimit);
  }
  core::Domain& domain = txn.EditDomain(DomainNameOf(change));
  if (existing == nullptr) {
    domain.epoch = 1;
    domain.owner = local_.name();
    txn.RecordMove(domain.name, core::move_cause::kCreated, {});
    txn.EditMeta();  // This keeps two regions from both creating the last domain that fits.
    // A tier that was rebuilt without some region may have forgotten a domain of this name.
    for (const auto& [name, stored] : latest.regions) {
      const core::Token ceiling = latest.meta.record.era > 1 ? stored.record.region.ceiling : 0;
      domain.floor = std::max(domain.floor, ceiling);
    }
  }
  HF_CHECK(domain.IsHeldBy(local_.name()), "only its owner adds a namespace to a domain");
  domain.namespaces.push_back({change.name, policy, core::PromotionBlockOf(policy)});
  return std::nullopt;
}

std::optional<AdminResponse> NamespaceHandler::SetPolicy(const core::ChangeNamespace& change,
                                                         TierTxn& txn) const {
  const core::DomainNamespace* logged = local_.topology().FindNamespace(change.name);
  const core::Domain* domain = tier_.latest().FindDomain(DomainNameOf(change));
  const core::DomainNamespace* stored =
      domain == nullptr ? nullptr : core::FindByName(domain->namespaces, change.name);
  if (logged == nullptr || stored == nullptr) {
    return NamespaceOutcome(core::NamespaceResult::kNotFound);
  }
  const core::Policy policy = core::Patched(stored->policy, change.patch);
  if (const Status valid = core::ValidateDomainPolicy(policy); !valid.ok()) {
    return valid.error();
  }
  if (policy == stored->policy) {
    if (policy == logged->policy) {
      return NamespaceOutcome(core::NamespaceResult::kOk, policy);
    }
    return std::nullopt;  // The tier has the policy, and the log is about to get it.
  }
  const Duration lock_time = local_.domains().LongestLockTime(change.name, local_.machine().now());
  if (policy.protection == core::Guarantee::kAdvisory && lock_time > core::kPromotionBlockMax) {
    return InvalidArgument("protection", "fenced while a lock lasts longer than 48 hours",
                           "the namespace has a Redis lock that would outlast the block of a "
                           "promotion; release it first");
  }
  core::DomainNamespace& next =
      *core::FindByName(txn.EditDomain(domain->name).namespaces, change.name);
  next.policy = policy;
  if (policy.protection == core::Guarantee::kAdvisory) {
    // Existing leases, and those that are granted until the log has the change, keep their ttl and
    // get the new lock-delay.
    const Duration ttl =
        std::max({policy.ttl_max, logged->policy.ttl_max, stored->policy.ttl_max, lock_time});
    next.promotion_block =
        std::min(std::max(ttl + policy.lock_delay, next.promotion_block), core::kPromotionBlockMax);
  }
  return std::nullopt;
}

// The log deletes the namespace, and PlanCleanup then removes it from the tier.
std::optional<AdminResponse> NamespaceHandler::Delete(AdminRequest& request,
                                                      const core::ChangeNamespace& change) {
  if (local_.topology().FindNamespace(change.name) == nullptr) {
    return NamespaceOutcome(request.deleted_in_log ? core::NamespaceResult::kOk
                                                   : core::NamespaceResult::kNotFound);
  }
  request.audited = true;
  core::Command command = request.command;
  command.name_space = change.name;
  command.domain_epoch = local_.StateOf(DomainNameOf(change)).epoch;
  client_.Propose(std::move(command), request.Await([](AdminRequest& same, engine::Reply& reply) {
    const auto* changed = OutcomeIn<core::NamespaceChanged>(reply);
    same.deleted_in_log = changed != nullptr && changed->Succeeded();
    if (!same.deleted_in_log) {
      same.response = std::move(reply.answer);
    }
  }));
  return std::nullopt;
}

void NamespaceHandler::PlanCleanup(TierTxn& txn, BootTime now) {
  if (now < next_cleanup_at_) {
    return;
  }
  next_cleanup_at_ = now + tier_.validity() / 4;
  for (const auto& [name, stored] : tier_.latest().domains) {
    if (stored.record.IsHeldBy(local_.name())) {
      CleanUpDomain(stored.record, txn, now);
    }
  }
}

void NamespaceHandler::CleanUpDomain(const core::Domain& domain, TierTxn& txn, BootTime now) const {
  const core::Domain* logged = local_.topology().FindDomain(domain.name);
  if (logged == nullptr || *logged != domain || !local_.StateOf(domain.name).active ||
      txn.domains().contains(domain.name)) {
    return;
  }
  const core::Domains& domains = local_.domains();
  const Timestamp state_time = local_.machine().now();
  for (const core::DomainNamespace& entry : domain.namespaces) {
    if (!domains.HasNamespace(entry.name)) {
      std::erase_if(txn.EditDomain(domain.name).namespaces,
                    [&](const core::DomainNamespace& one) { return one.name == entry.name; });
      continue;
    }
    const Duration needed = core::PromotionBlockOf(entry.policy);
    if (entry.promotion_block <= needed) {
      continue;
    }
    // A lease that is renewed after its namespace has become fenced needs no block. So once the old
    // block has elapsed since that change, the leases that still run do not count.
    const bool advisory_leases_over =
        needed == Duration{} && tier_.DomainUnchangedFor(domain.name, now) >=
                                    core::AddClockDrift(entry.promotion_block) + tier_.validity();
    const Duration longest = advisory_leases_over ? domains.BlockedFor(entry.name, state_time)
                                                  : domains.LongestLockTime(entry.name, state_time);
    if (longest <= needed) {
      core::FindByName(txn.EditDomain(domain.name).namespaces, entry.name)->promotion_block =
          needed;
    }
  }
}

}  // namespace holdfast::region
