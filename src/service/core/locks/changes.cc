// The verbs of holders (renew, release, proclaim) and of administrators (break).
#include <algorithm>

#include "common/base/planted.h"
#include "service/core/limits.h"
#include "service/core/locks/locks.h"

namespace holdfast::core {

// Looks for the end of this lease among the resource's newest transitions that are still
// remembered.
Cause Locks::HowItEnded(const Resource& resource, const Id128& lease_id) const {
  std::uint64_t position = resource.last_transition;
  for (std::size_t seen = 0; seen < kTransitionsSearched && history_.Has(position); ++seen) {
    const Transition& transition = history_.At(position);
    if (transition.lease_id == lease_id) {
      return transition.cause;
    }
    position = transition.previous;
  }
  return Cause::kNeverHeld;
}

NotRenewed Locks::NotCurrent(NamespaceId id, std::string_view name, const Id128& lease_id) const {
  const Slot slot = Find(id, name);
  return NotRenewed{
      slot == kNoSlot ? Cause::kNeverHeld : HowItEnded(resources_[slot], lease_id), {}, {}};
}

Outcome Locks::Run(Context& context, const Origin& from, const Renew& command) {
  const NamespaceId id = from.name_space;
  const Slot slot = Find(id, command.resource);
  if (Planted(Bug::kExpiredRenews) && slot != kNoSlot && !resources_[slot].held &&
      !resources_[slot].delayed &&
      HowItEnded(resources_[slot], command.lease_id) != Cause::kNeverHeld) {
    const std::string none;
    const std::vector<MetadataEntry> metadata;
    Begin(context, slot,
          Claim{command.lease_id, namespaces_.TenantOf(id, from.principal), kNoSlot,
                PolicyOf(resources_[slot]).ttl_default, &none, &metadata, &none},
          Cause::kAcquired);
  }
  if (slot == kNoSlot || !resources_[slot].held || resources_[slot].lease->id != command.lease_id) {
    return NotCurrent(id, command.resource, command.lease_id);
  }
  Resource& resource = resources_[slot];
  Lease& lease = *resource.lease;
  if (OnRecoveredSession(lease) && !OnEndedSession(lease)) {
    return NotRenewed{Cause::kSessionExpired, {}, {}};
  }
  const LeaseEnd end = EndOf(context.floors, resource);
  // A renewal does not extend the session that the lease may be on: its keepalives came before.
  const bool session_over =
      lease.session != kNoSlot &&
      Sessions::IsOver(context.floors, sessions_.At(lease.session), context.now);
  if ((end.at < context.previous || session_over) && !Planted(Bug::kExpiredRenews)) {
    return NotRenewed{end.cause, {}, {}};  // over, and about to be processed
  }
  if (lease.provisional && RecoveryBlock(id, context.now) > Duration{}) {
    // It is from before the recovery. The lost log may have passed it on, and its client has no
    // deadline that would tell it so.
    return NotRenewed{Cause::kUnconfirmed, {}, {}};
  }
  const Duration left = std::max(end.at - context.now, Duration{});
  if (lease.revoking) {
    return NotRenewed{Cause::kRevoking, left, lease.reason};
  }
  const Duration hold_max = PolicyOf(resource).hold_max;
  if (lease.frozen || (hold_max > Duration{} && lease.granted_at + hold_max < context.now)) {
    return NotRenewed{Cause::kHoldLimit, left, {}};
  }
  if (lease.provisional) {
    lease.provisional = false;
    Emit(context, resource, EventKind::kConfirmed, Cause::kNone, lease.tenant, lease.owner);
    if (lease.session != kNoSlot) {
      CancelLeaseTimer(context, slot);
      if (hold_max > Duration{}) {
        SetLeaseTimer(context, slot, lease.granted_at + hold_max);
      }
    }
  }
  if (lease.session == kNoSlot) {
    // Never shortens: an epoch's floor may reach further than now + ttl.
    lease.deadline = std::max(end.at, context.now + lease.ttl);
    lease.promise = lease.ttl;
    lease.renewed_at = context.now;
  }
  return Renewed{lease.ttl, EndOf(context.floors, resource).at - context.now};
}

Released Locks::Run(Context& context, const Origin& from, const Release& command) {
  const NamespaceId id = from.name_space;
  const Slot known = Find(id, command.resource);
  if (known == kNoSlot) {
    return Released{false, Cause::kNeverHeld};
  }
  const Slot slot = Settle(context, known);
  if (slot == kNoSlot) {
    return Released{false, Cause::kNeverHeld};
  }
  const Resource& resource = resources_[slot];
  const bool current =
      resource.held && (resource.lease->id == command.lease_id || Planted(Bug::kOldLeaseReleases));
  if (!current) {
    const Cause cause = HowItEnded(resource, command.lease_id);
    return Released{cause == Cause::kReleased, cause};
  }
  EndAndHandOver(context, slot, LeaseEnd{context.now, Cause::kReleased}, /*delay=*/false);
  return Released{true, Cause::kReleased};
}

Cause Locks::WhyNotHeld(Context& context, NamespaceId id, const std::string& name,
                        const Id128& lease_id) {
  const Slot known = Find(id, name);
  const Slot slot = known == kNoSlot ? kNoSlot : Settle(context, known);
  if (slot == kNoSlot || !resources_[slot].held ||
      (resources_[slot].lease->id != lease_id && !Planted(Bug::kFormerLeaderProclaims))) {
    return NotCurrent(id, name, lease_id).cause;
  }
  return OnRecoveredSession(*resources_[slot].lease) ? Cause::kSessionExpired : Cause::kNone;
}

Proclaimed Locks::Run(Context& context, const Origin& from, const Proclaim& command) {
  if (const Cause ended = WhyNotHeld(context, from.name_space, command.resource, command.lease_id);
      ended != Cause::kNone) {
    return Proclaimed{false, ended};
  }
  const Slot slot = Find(from.name_space, command.resource);
  Resource& resource = resources_[slot];
  resource.lease->value = command.value;
  if (!Planted(Bug::kProclaimSkipsIndex)) {
    indexes_.OnValueChanged(slot);
  }
  Emit(context, resource, EventKind::kProclaimed, Cause::kNone, resource.lease->tenant,
       resource.lease->owner);
  return Proclaimed{true, Cause::kNone};
}

std::string Locks::NextOwner(const Resource& resource, Timestamp free_at) const {
  if (resource.queue != nullptr) {
    for (const auto& [id, slot] : resource.queue->attached) {
      if (waiters_[slot].deadline >= free_at) {
        return waiters_[slot].owner;
      }
    }
  }
  return {};
}

Broken Locks::Run(Context& context, const Origin& from, const Break& command) {
  const NamespaceId id = from.name_space;
  const Slot known = Find(id, command.resource);
  if (known == kNoSlot) {
    return Broken{BreakResult::kNotTaken, nullptr, {}};
  }
  const Slot slot = Settle(context, known);
  if (slot == kNoSlot || !resources_[slot].held) {
    return Broken{BreakResult::kNotTaken, nullptr, {}};
  }
  Resource& resource = resources_[slot];
  const LeaseEnd end{EndOf(context.floors, resource).at, Cause::kBroken};
  const Timestamp free_at =
      command.now ? context.now : DelayAfter(resource, end, context.now).value_or(end.at);
  Broken broken{BreakResult::kWouldBreak,
                std::make_unique<HolderView>(ViewHolder(context.floors, resource, context.now)),
                NextOwner(resource, free_at)};
  if (command.now && PolicyOf(resource).protection != Guarantee::kFenced && !command.unsafe) {
    broken.result = BreakResult::kUnsafeRefused;
    return broken;
  }
  if (command.dry_run) {
    return broken;
  }
  if (command.now) {
    resource.lease->reason = command.reason;
    broken.result = BreakResult::kEndedNow;
    EndAndHandOver(context, slot, LeaseEnd{context.now, Cause::kBroken}, /*delay=*/false);
    return broken;
  }
  broken.result = BreakResult::kRevoking;
  Revoke(context, slot, command.reason);
  return broken;
}

void Locks::Revoke(Context& context, Slot slot, const std::string& reason) {
  Resource& resource = resources_[slot];
  Freeze(context, slot);
  resource.lease->reason = reason;
  resource.lease->revoking = true;
  Emit(context, resource, EventKind::kRevoking, Cause::kBroken, resource.lease->tenant,
       resource.lease->owner);
  context.out.events.back().reason = reason;
}

}  // namespace holdfast::core
