#include "service/core/domains/domains.h"

#include <algorithm>
#include <utility>

#include "common/base/planted.h"
#include "service/core/checks.h"

namespace holdfast::core {
namespace {

Duration Until(Timestamp end, Timestamp now) {
  return end < now ? Duration{} : end - now;
}

const DomainNamespace* FindNamespace(const World& world, const std::string& name) {
  const Domain* domain = FindNamed(world.domains, DomainOf(name));
  return domain == nullptr ? nullptr : FindNamed(domain->namespaces, name);
}

}  // namespace

const Standing* Domains::Find(std::string_view domain) const {
  const auto found = standings_.find(domain);
  return found == standings_.end() ? nullptr : &found->second;
}

Standing* Domains::FindAdopted(const DomainEpoch& domain) {
  const auto found = standings_.find(domain.name);
  return found != standings_.end() && found->second.adopted && found->second.epoch == domain.epoch
             ? &found->second
             : nullptr;
}

Done Domains::Run(Context& context, const Origin& /*from*/, const LearnWorld& command) {
  const World& world = command.world;
  if (KnowsWorld() &&
      (command.region != region_ || world.id != world_.id ||
       std::pair(world.era, world.revision) < std::pair(world_.era, world_.revision))) {
    return {};
  }
  const Region* own = FindNamed(world.regions, command.region);
  if (!KnowsWorld() && own != nullptr && own->reborn) {
    promised_until_ = context.now + Stretched(world.validity);
  }
  region_ = command.region;
  const World before = std::exchange(world_, world);
  changed_at_ = context.index;
  locks_.SetCeiling(own == nullptr ? 0 : own->ceiling);
  for (const Domain& domain : world_.domains) {
    Learn(context, domain, FindNamed(before.domains, domain.name));
  }
  // A tier that was rebuilt without this region may lack some.
  for (const Domain& domain : before.domains) {
    if (FindNamed(world_.domains, domain.name) == nullptr) {
      End(context, standings_[domain.name], {domain.name, 0, move_cause::kRecovery, region_});
      standings_.erase(domain.name);
    }
  }
  return {};
}

// The log may have missed an answer of the tier, so this relies on `before` as little as it can.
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

void Domains::Learn(Context& context, const Domain& domain, const Domain* before) {
  Standing& standing = standings_[domain.name];
  if (domain.epoch != standing.epoch) {
    const DomainMove move = DescribeMove(domain, before, standing.released);
    End(context, standing, move);
    standing = {.epoch = domain.epoch,
                .since = context.now,
                .adopted = domain.owner == region_ && !domain.released};
    before = nullptr;
    if (standing.adopted) {
      standing.quiet_until = Planted(Bug::kGateTwoSkipped) ? Timestamp::min() : promised_until_;
      Tell(context, DomainMessages::kBegun, domain.epoch, move);
    }
  }
  if (!standing.adopted) {
    return;
  }
  next_floor_ = std::max(next_floor_, domain.floor);
  for (const DomainNamespace& entry : domain.namespaces) {
    if (const NamespaceId id = namespaces_.Find(entry.name); id != 0) {
      namespaces_.At(id).policy = entry.policy;
    } else if (before == nullptr || FindNamed(before->namespaces, entry.name) == nullptr) {
      // Else it was deleted here, and the tier is about to hear of that.
      Tenure tenure{.epoch = domain.epoch};
      if (entry.block > Duration{} && !Planted(Bug::kPromotionBlocksNothing)) {
        tenure.blocked_until = std::max(context.now, standing.quiet_until) + entry.block;
      }
      namespaces_.Open(entry.name, entry.policy, tenure);
    }
  }
  CloseForMove(domain, standing);
}

void Domains::End(Context& context, Standing& standing, const DomainMove& move) {
  if (!std::exchange(standing.adopted, false)) {
    return;
  }
  for (const NamespaceId id : namespaces_.OfDomain(move.domain)) {
    BeginSweep(id, {});
    namespaces_.Close(id);
  }
  changed_at_ = context.index;
  Tell(context, DomainMessages::kEnded, standing.epoch, move);
}

void Domains::Tell(Context& context, EventKind kind, std::uint64_t epoch,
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
  if (!KnowsWorld() || command.world != world_.id) {
    return {};
  }
  Promised promised{region_, {}};
  for (const DomainEpoch& domain : command.domains) {
    if (const Standing* known = Find(domain.name);
        known == nullptr || known->epoch <= domain.epoch) {
      promised.domains.push_back(domain);
    }
  }
  if (promised.Succeeded()) {
    promised_until_ = std::max(promised_until_, context.now + Stretched(command.validity));
  }
  return promised;
}

Done Domains::Run(Context& context, const Origin& /*from*/, const DrainDomain& command) {
  if (Standing* standing = FindAdopted(command.domain); standing != nullptr) {
    standing->successor = command.successor;
    changed_at_ = context.index;
    CloseForMove(*FindNamed(world_.domains, command.domain.name), *standing);
  }
  return {};
}

// Where tokens protect, the next owner need not wait: such namespaces are served to the last.
void Domains::CloseForMove(const Domain& domain, const Standing& standing) {
  for (const DomainNamespace& entry : domain.namespaces) {
    const NamespaceId id = namespaces_.Find(entry.name);
    if (id == 0) {
      continue;
    }
    const bool drains = !standing.successor.empty() && entry.promise > Duration{};
    if (!std::exchange(namespaces_.At(id).tenure.draining, drains) && drains) {
      BeginSweep(id, "the domain moves to region " + standing.successor);
    }
  }
}

bool Domains::IsDrained(std::string_view domain, Timestamp now) const {
  const Standing* standing = Find(domain);
  if (standing == nullptr || !standing->adopted || standing->successor.empty() ||
      standing->IsQuiet(now)) {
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
  Standing* standing = FindAdopted(command.domain);
  if (standing != nullptr && IsDrained(command.domain.name, context.now)) {
    End(context, *standing,
        {command.domain.name, 0, move_cause::kPlannedMove, region_, standing->successor});
    standing->released = true;
  }
  return {};
}

Done Domains::Run(Context& context, const Origin& /*from*/, const NoteLapse& command) {
  for (auto& [name, standing] : standings_) {
    standing.lapsed = standing.adopted && std::find(command.domains.begin(), command.domains.end(),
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
  const DomainNamespace* target = FindNamespace(world_, command.target);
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

// A local namespace may get the name again: its resources have seen the tokens of the domain, and
// a node whose log is behind passes on what the domain grants for up to a validity.
NamespaceChanged Domains::RemoveAlias(const std::string& name, Timestamp now) {
  const auto alias = namespaces_.aliases().extract(name);
  if (alias.empty()) {
    return {NamespaceResult::kNotFound, {}};
  }
  if (const DomainNamespace* target = FindNamespace(world_, alias.mapped());
      target != nullptr && target->promise > Duration{}) {
    namespaces_.former_aliases()[name] = now + Stretched(world_.validity) + target->promise;
  }
  for (const Region& region : world_.regions) {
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
  if (KnowsWorld()) {
    ForgetWorld(context);
  }
}

void Domains::ForgetWorld(Context& context) {
  for (auto& [name, standing] : standings_) {
    End(context, standing, {name, 0, move_cause::kRecovery, region_});
  }
  standings_.clear();
  region_.clear();
  world_ = {};
  changed_at_ = context.index;
  locks_.SetCeiling(0);
}

void Domains::BeginSweep(NamespaceId id, std::string reason) {
  namespaces_.Keep(id);
  sweeps_.push_back({.name_space = id, .reason = std::move(reason)});
}

// Tokens jump when all else of a batch is done, since a replicated log reserves them between two
// batches. No request of a new epoch can be in the batch that begins it.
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
  return id == 0 ? Duration{} : Until(namespaces_.At(id).tenure.blocked_until, now);
}

Duration Domains::LongestRunning(std::string_view name, Timestamp now) const {
  const NamespaceId id = namespaces_.Find(name);
  if (id == 0) {
    return {};
  }
  const Namespace& entry = namespaces_.At(id);
  const Duration ttl = std::max(locks_.LongestTtlIn(id), sessions_.LongestTtlIn(id));
  return std::max({ttl > Duration{} ? ttl + entry.policy.lock_delay : Duration{},
                   Until(entry.tenure.delayed_until, now), BlockedFor(name, now)});
}

RegionsView Domains::Answer(const Look& look, const DescribeRegions& query) const {
  RegionsView view{.region = region_};
  if (query.detailed) {
    view.details.emplace();  // the leader fills it in
  }
  if (query.brief) {
    view.world = {.id = world_.id, .era = world_.era, .revision = world_.revision};
    return view;
  }
  view.world = world_;
  for (const auto& [name, standing] : standings_) {
    if (!standing.adopted) {
      continue;
    }
    AdoptedView adopted{.name = name,
                        .epoch = standing.epoch,
                        .successor = standing.successor,
                        .quiet_for = Until(standing.quiet_until, look.as_of)};
    for (const NamespaceId id : namespaces_.OfDomain(name)) {
      adopted.blocked_for =
          std::max(adopted.blocked_for, BlockedFor(namespaces_.At(id).name, look.as_of));
    }
    view.adopted.push_back(std::move(adopted));
  }
  for (const auto& [name, target] : aliases()) {
    view.aliases.push_back({name, target});
  }
  return view;
}

void Domains::Save(Saver& saver) const {
  saver(region_, world_, promised_until_, changed_at_, sweeps_);
  for (const Domain& domain : world_.domains) {
    saver(*Find(domain.name));
  }
  namespaces_.SaveTenures(saver);
}

void Domains::Load(ArchiveReader& reader, Timers& /*timers*/) {
  reader(region_, world_, promised_until_, changed_at_, sweeps_);
  for (const Domain& domain : world_.domains) {
    reader(standings_[domain.name]);
  }
  namespaces_.LoadTenures(reader);
  for (const Sweep& sweep : sweeps_) {
    if (!namespaces_.Exists(sweep.name_space)) {
      return reader.Fail();
    }
    namespaces_.Keep(sweep.name_space);
  }
  const Region* own = FindNamed(world_.regions, region_);
  locks_.SetCeiling(own == nullptr ? 0 : own->ceiling);
}

std::string Domains::FindInconsistency(const Timers& /*timers*/,
                                       const EpochFloors& /*floors*/) const {
  for (const auto& [name, standing] : standings_) {
    const Domain* domain = FindNamed(world_.domains, name);
    if (domain == nullptr || domain->epoch != standing.epoch) {
      return "domain " + name + " stands at an epoch that the world does not show";
    }
    if (standing.adopted && (domain->owner != region_ || locks_.last_token() < domain->floor)) {
      return "domain " + name + " is adopted, and another's or below its floor";
    }
    for (const NamespaceId id : namespaces_.OfDomain(name)) {
      if (!standing.adopted || namespaces_.At(id).tenure.epoch != standing.epoch) {
        return "a namespace of domain " + name + " is of an epoch that has ended";
      }
    }
  }
  return {};
}

}  // namespace holdfast::core
