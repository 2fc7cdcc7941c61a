// Applies the commands of regions to the log's state: it activates, drains and ends domains, and
// keeps the aliases and the promises to other regions.
#include "service/core/domains/domains.h"

#include <algorithm>
#include <utility>

#include "common/base/planted.h"
#include "service/core/checks.h"
#include "service/core/domains/run_copies.h"

namespace holdfast::core {
namespace {

Duration TimeUntil(Timestamp end, Timestamp now) {
  return end < now ? Duration{} : end - now;
}

}  // namespace

const LocalDomainState* Domains::Find(std::string_view domain) const {
  const auto found = states_.find(domain);
  return found == states_.end() ? nullptr : &found->second;
}

LocalDomainState* Domains::FindActive(const DomainEpoch& domain) {
  const auto found = states_.find(domain.name);
  return found != states_.end() && found->second.active && found->second.epoch == domain.epoch
             ? &found->second
             : nullptr;
}

Done Domains::Run(Context& context, const Origin& /*from*/, const LearnTopology& command) {
  const Topology& topology = command.topology;
  // A response of another tier, for another region, or older than the last one is ignored.
  if (HasTopology() &&
      (command.region != region_ || topology.id != topology_.id ||
       std::pair(topology.era, topology.revision) < std::pair(topology_.era, topology_.revision))) {
    return {};
  }
  const Region* own = FindByName(topology.regions, command.region);
  // The region's earlier log may have given promises, so this one keeps them all.
  if (!HasTopology() && own != nullptr && own->had_earlier_log) {
    promised_until_ = context.now + AddClockDrift(topology.validity);
  }
  region_ = command.region;
  const Topology before = std::exchange(topology_, topology);
  changed_at_ = context.index;
  locks_.SetCeiling(own == nullptr ? 0 : own->ceiling);
  for (const Domain& domain : topology_.domains) {
    UpdateDomain(context, domain, FindByName(before.domains, domain.name));
  }
  // A tier that was rebuilt without this region may lack some domains.
  for (const Domain& domain : before.domains) {
    if (FindByName(topology_.domains, domain.name) == nullptr) {
      EndDomain(context, states_[domain.name], {domain.name, 0, move_cause::kRecovery, region_});
      states_.erase(domain.name);
    }
  }
  run_copies_.DropOutdated(topology_);
  return {};
}

// The log may have missed a response of the tier, so this relies on `before` as little as it can.
DomainMove Domains::DescribeMove(const Domain& domain, const Domain* before,
                                 bool released_here) const {
  DomainMove move{.domain = domain.name, .epoch = domain.epoch, .to = domain.owner};
  const bool follows = before != nullptr && before->epoch + 1 == domain.epoch;
  const bool same_owner = before == nullptr || before->owner == domain.owner;
  if (domain.epoch == 1) {
    move.cause = move_cause::kCreated;
  } else if (!domain.promoted && same_owner && !released_here &&
             (before == nullptr || !before->released)) {
    move.cause = move_cause::kRecovery;
    move.from = domain.owner;
  } else {
    move.cause = domain.promoted ? move_cause::kPromotion : move_cause::kPlannedMove;
    move.from = follows ? before->owner : "";
  }
  return move;
}

// Brings the local state of one domain into line with its record in the tier. `before` is its
// previous record, or null.
void Domains::UpdateDomain(Context& context, const Domain& domain, const Domain* before) {
  LocalDomainState& state = states_[domain.name];
  if (domain.epoch != state.epoch) {
    const DomainMove move = DescribeMove(domain, before, state.released);
    EndDomain(context, state, move);
    state = {.epoch = domain.epoch, .since = context.now, .active = domain.IsHeldBy(region_)};
    before = nullptr;
    if (state.active) {
      state.quiet_until = Planted(Bug::kGateTwoSkipped) ? Timestamp::min() : promised_until_;
      run_copies_.Adopt(context, domain);
      EmitEvent(context, DomainMessages::kBegun, domain.epoch, move);
    }
  }
  if (!state.active) {
    return;
  }
  next_floor_ = std::max(next_floor_, domain.floor);
  for (const DomainNamespace& entry : domain.namespaces) {
    if (const NamespaceId id = namespaces_.Find(entry.name); id != 0) {
      namespaces_.SetPolicy(id, entry.policy);
    } else if (before == nullptr || FindByName(before->namespaces, entry.name) == nullptr) {
      // The namespace is new. One that `before` lists was deleted here, and stays deleted.
      Tenure tenure{.epoch = domain.epoch};
      if (entry.initial_block > Duration{} && !Planted(Bug::kPromotionBlocksNothing)) {
        tenure.blocked_until = std::max(context.now, state.quiet_until) + entry.initial_block;
      }
      namespaces_.Open(entry.name, entry.policy, tenure);
    }
  }
  UpdateDraining(domain, state);
}

void Domains::EndDomain(Context& context, LocalDomainState& state, const DomainMove& move) {
  if (!std::exchange(state.active, false)) {
    return;
  }
  run_copies_.Retain(context, {move.domain, state.epoch});
  for (const NamespaceId id : namespaces_.OfDomain(move.domain)) {
    BeginSweep(id, {});
    namespaces_.Close(id);
  }
  changed_at_ = context.index;
  EmitEvent(context, DomainMessages::kEnded, state.epoch, move);
}

void Domains::EmitEvent(Context& context, EventKind kind, std::uint64_t epoch,
                        const DomainMove& move) const {
  Event& event = context.out.events.emplace_back();
  event.kind = kind;
  event.name_space = move.domain;
  event.owner = region_;
  event.value = std::to_string(epoch);
  event.reason = "epoch " + event.value + " cause=" + move.cause;
  event.reason += move.from.empty() ? "" : " from=" + move.from;
  event.reason += move.to.empty() ? "" : " to=" + move.to;
}

Promised Domains::Run(Context& context, const Origin& /*from*/, const NoPromote& command) {
  if (!HasTopology() || command.tier_id != topology_.id) {
    return {};
  }
  Promised promised{region_, {}};
  for (const DomainEpoch& domain : command.domains) {
    if (const LocalDomainState* known = Find(domain.name);
        known == nullptr || known->epoch <= domain.epoch) {
      promised.domains.push_back(domain);
    }
  }
  if (promised.Succeeded()) {
    promised_until_ = std::max(promised_until_, context.now + AddClockDrift(command.validity));
  }
  return promised;
}

Done Domains::Run(Context& context, const Origin& /*from*/, const DrainDomain& command) {
  if (LocalDomainState* state = FindActive(command.domain); state != nullptr) {
    // An earlier successor may have a copy, which the leader then replaces by an empty one.
    if (run_copies_.NeedsCopy(command.domain.name)) {
      run_copies_.Invalidate(context, command.domain.name);
    }
    state->successor = command.successor;
    changed_at_ = context.index;
    UpdateDraining(*FindByName(topology_.domains, command.domain.name), *state);
  }
  return {};
}

// Starts or stops draining the domain's namespaces. Fenced namespaces are served until the release,
// because the next owner need not wait for their leases.
void Domains::UpdateDraining(const Domain& domain, const LocalDomainState& state) {
  for (const DomainNamespace& entry : domain.namespaces) {
    const NamespaceId id = namespaces_.Find(entry.name);
    if (id == 0) {
      continue;
    }
    const bool drains = !state.successor.empty() && entry.promotion_block > Duration{};
    if (!std::exchange(namespaces_.At(id).tenure.draining, drains) && drains) {
      BeginSweep(id, "the domain moves to region " + state.successor);
    }
  }
}

bool Domains::IsDrained(std::string_view domain, Timestamp now) const {
  const LocalDomainState* state = Find(domain);
  if (state == nullptr || !state->active || state->successor.empty() || state->IsQuiet(now)) {
    return false;
  }
  const std::vector<NamespaceId> ids = namespaces_.OfDomain(domain);
  return std::all_of(ids.begin(), ids.end(), [&](NamespaceId id) {
    const Namespace& entry = namespaces_.At(id);
    return !entry.tenure.draining || Planted(Bug::kReleasedBeforeDrained) ||
           (entry.holds == 0 && entry.tenure.blocked_until < now &&
            entry.tenure.delayed_until < now);
  });
}

Done Domains::Run(Context& context, const Origin& /*from*/, const ReleaseDomain& command) {
  LocalDomainState* state = FindActive(command.domain);
  if (state != nullptr && IsDrained(command.domain.name, context.now)) {
    EndDomain(context, *state,
              {command.domain.name, 0, move_cause::kPlannedMove, region_, state->successor});
    state->released = true;
  }
  return {};
}

RunsImported Domains::Run(Context& context, const Origin& /*from*/, const ImportRuns& command) {
  const Domain* domain = topology_.FindDomain(command.domain.name);
  if (command.tier_id != topology_.id || domain == nullptr ||
      domain->epoch != command.domain.epoch || domain->owner == region_ ||
      Find(domain->name)->active) {
    return {"its log does not show the domain's current owner yet"};
  }
  return run_copies_.Import(context, *domain, command);
}

Done Domains::Run(Context& context, const Origin& /*from*/, const RaiseTokens& command) {
  changed_at_ = context.index;  // This tells later leaders that the log has had its block.
  next_floor_ = std::max(next_floor_, command.floor);
  return {};
}

Done Domains::Run(Context& context, const Origin& /*from*/, const NoteLapse& command) {
  for (auto& [name, state] : states_) {
    state.lapsed = state.active && std::find(command.domains.begin(), command.domains.end(),
                                             name) != command.domains.end();
  }
  changed_at_ = context.index;
  return {};
}

NamespaceChanged Domains::Run(Context& context, const Origin& /*from*/, const SetAlias& command) {
  changed_at_ = context.index;
  absl::erase_if(namespaces_.former_aliases(),
                 [&](const auto& former) { return former.second < context.now; });
  if (command.target.empty()) {
    return RemoveAlias(command.name, context.now);
  }
  const DomainNamespace* target = topology_.FindNamespace(command.target);
  if (target == nullptr) {
    return {NamespaceResult::kNotFound, {}};
  }
  if (const auto known = aliases().find(command.name); known != aliases().end()) {
    return {known->second == command.target ? NamespaceResult::kOk : NamespaceResult::kExists,
            target->policy};
  }
  if (aliases().size() >= kAliasesMax || locks_.last_token() > command.floor) {
    return {NamespaceResult::kLimit, {}};
  }
  if (namespaces_.former_aliases().contains(command.name)) {
    return {NamespaceResult::kNotEmpty, {}};
  }
  if (const NamespaceId id = namespaces_.Find(command.name); id != 0) {
    if (!namespaces_.MayClose(context, id)) {
      return {NamespaceResult::kNotEmpty, namespaces_.At(id).policy};
    }
    namespaces_.Close(id);
  }
  namespaces_.aliases().emplace(command.name, command.target);
  return {NamespaceResult::kOk, target->policy};
}

bool Domains::IsUnused(std::string_view name, Timestamp now) const {
  const auto former = namespaces_.former_aliases().find(name);
  if (former != namespaces_.former_aliases().end() && !(former->second < now)) {
    return false;
  }
  const NamespaceId id = namespaces_.Find(name);
  return id == 0 || namespaces_.IsEmpty(id, now);
}

// A local namespace may get the name again. Its resources have seen the domain's tokens, so local
// tokens jump above all ceilings. A node whose log is behind keeps forwarding the name for up to a
// validity, so the name of an advisory alias is blocked until those leases have ended too.
NamespaceChanged Domains::RemoveAlias(const std::string& name, Timestamp now) {
  const auto alias = namespaces_.aliases().extract(name);
  if (alias.empty()) {
    return {NamespaceResult::kNotFound, {}};
  }
  if (const DomainNamespace* target = topology_.FindNamespace(alias.mapped());
      target != nullptr && target->promotion_block > Duration{}) {
    namespaces_.former_aliases()[name] =
        now + AddClockDrift(topology_.validity) + target->promotion_block;
  }
  for (const Region& region : topology_.regions) {
    next_floor_ = std::max(next_floor_, region.ceiling);
  }
  if (name == "default") {
    namespaces_.Open(name, {}, {});
  }
  return {};
}

Steered Domains::Run(Context& /*context*/, const Origin& /*from*/,
                     const SteerRegions& /*command*/) {
  return {};
}

void Domains::OnRecovery(Context& context) {
  if (HasTopology()) {
    ForgetTopology(context);
  }
}

void Domains::ForgetTopology(Context& context) {
  for (auto& [name, state] : states_) {
    EndDomain(context, state, {name, 0, move_cause::kRecovery, region_});
  }
  states_.clear();
  region_.clear();
  topology_ = {};
  changed_at_ = context.index;
  locks_.SetCeiling(0);
}

void Domains::BeginSweep(NamespaceId id, std::string reason) {
  namespaces_.Keep(id);
  sweeps_.push_back({.name_space = id, .reason = std::move(reason)});
}

// Tokens jump only at the end of a batch, because a replicated log reserves them between two
// batches. That is early enough: no request of a new epoch can be in the batch that begins it.
void Domains::Drain(Context& context) {
  locks_.RaiseTokens(std::exchange(next_floor_, 0));
  while (!sweeps_.empty()) {
    Sweep& sweep = sweeps_.front();
    const NamespaceId id = sweep.name_space;
    const bool done = sweep.reason.empty()
                          ? locks_.EndAll(context, id, sweep.next_resource) &&
                                sessions_.EndAll(context, id, sweep.next_session)
                          : !namespaces_.At(id).tenure.draining ||
                                locks_.RevokeAll(context, id, sweep.reason, sweep.next_resource);
    if (!done) {
      return;
    }
    sweeps_.erase(sweeps_.begin());
    namespaces_.Drop(id);
  }
}

Duration Domains::BlockedFor(std::string_view name, Timestamp now) const {
  const NamespaceId id = namespaces_.Find(name);
  return id == 0 ? Duration{} : TimeUntil(namespaces_.At(id).tenure.blocked_until, now);
}

Duration Domains::LongestLockTime(std::string_view name, Timestamp now) const {
  const NamespaceId id = namespaces_.Find(name);
  if (id == 0) {
    return {};
  }
  const Namespace& entry = namespaces_.At(id);
  const Duration ttl = std::max(locks_.LongestTtlIn(id), sessions_.LongestTtlIn(id));
  return std::max({ttl > Duration{} ? ttl + entry.policy.lock_delay : Duration{},
                   TimeUntil(entry.tenure.delayed_until, now), BlockedFor(name, now)});
}

MovePlanView Domains::Answer(const Look& /*look*/, const PlanMove& query) const {
  MovePlanView plan{.from = region_, .to = query.region};
  const Domain* domain = topology_.FindDomain(query.domain);
  if (domain == nullptr || topology_.FindRegion(query.region) == nullptr) {
    plan.refusal = domain == nullptr ? "there is no domain " + query.domain
                                     : "there is no region " + query.region;
  } else if (query.region != region_) {
    for (const DomainNamespace& entry : domain->namespaces) {
      if (const NamespaceId id = namespaces_.Find(entry.name); id != 0) {
        const Namespace& usage = namespaces_.At(id);
        plan.namespaces.push_back({entry.name, usage.holds, usage.waiters, usage.sessions,
                                   entry.promotion_block > Duration{},
                                   run_copies_.CountIn(entry.name)});
      }
    }
  }
  return plan;
}

RegionsView Domains::Answer(const Look& look, const DescribeRegions& query) const {
  RegionsView view{.region = region_};
  if (query.detailed) {
    view.details.emplace();  // The leader fills it in.
  }
  if (query.brief) {
    view.topology = {.id = topology_.id, .era = topology_.era, .revision = topology_.revision};
    return view;
  }
  view.topology = topology_;
  for (const auto& [name, state] : states_) {
    if (!state.active) {
      continue;
    }
    ActiveDomainView active{.name = name,
                            .epoch = state.epoch,
                            .successor = state.successor,
                            .quiet_for = TimeUntil(state.quiet_until, look.as_of)};
    for (const NamespaceId id : namespaces_.OfDomain(name)) {
      active.blocked_for =
          std::max(active.blocked_for, BlockedFor(namespaces_.At(id).name, look.as_of));
    }
    view.active_domains.push_back(std::move(active));
  }
  for (const auto& [name, target] : aliases()) {
    view.aliases.push_back({name, target});
  }
  return view;
}

void Domains::Save(Saver& saver) const {
  saver(region_, topology_, promised_until_, changed_at_, sweeps_);
  for (const Domain& domain : topology_.domains) {
    saver(*Find(domain.name));
  }
  namespaces_.SaveTenures(saver);
}

void Domains::Load(ArchiveReader& reader, Timers& /*timers*/) {
  reader(region_, topology_, promised_until_, changed_at_, sweeps_);
  for (const Domain& domain : topology_.domains) {
    reader(states_[domain.name]);
  }
  namespaces_.LoadTenures(reader);
  for (const Sweep& sweep : sweeps_) {
    if (!namespaces_.Exists(sweep.name_space)) {
      return reader.Fail();
    }
    namespaces_.Keep(sweep.name_space);
  }
  const Region* own = FindByName(topology_.regions, region_);
  locks_.SetCeiling(own == nullptr ? 0 : own->ceiling);
}

std::string Domains::FindInconsistency(const Timers& /*timers*/,
                                       const EpochFloors& /*floors*/) const {
  for (const auto& [name, state] : states_) {
    const Domain* domain = FindByName(topology_.domains, name);
    if (domain == nullptr || domain->epoch != state.epoch) {
      return "domain " + name + " has an epoch that the topology does not show";
    }
    if (state.active && (domain->owner != region_ || locks_.last_token() < domain->floor)) {
      return "domain " + name + " is active, but belongs to another region or is below its floor";
    }
    for (const NamespaceId id : namespaces_.OfDomain(name)) {
      if (!state.active || namespaces_.At(id).tenure.epoch != state.epoch) {
        return "a namespace of domain " + name + " is of an epoch that has ended";
      }
    }
  }
  return {};
}

}  // namespace holdfast::core
