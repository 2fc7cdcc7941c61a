// The verbs of holders (renew, release, proclaim) and of administrators (break).
#include <algorithm>
#include <vector>

#include "common/base/planted.h"
#include "service/core/limits.h"
#include "service/core/locks/locks.h"

namespace holdfast::core {

Outcome Locks::Run(Context& context, const Origin& from, const Renew& command) {
  const NamespaceId id = from.name_space;
  const Slot resource = resources_.Find(id, command.resource);
  if (Planted(Bug::kExpiredRenews) && resource != kNoSlot && resources_[resource].is_free() &&
      resources_.HowItEnded(id, command.resource, command.lease_id) != Cause::kNeverHeld) {
    const std::string none;
    const std::vector<MetadataEntry> metadata;
    holds_.Begin(context, resource,
                 Claim{command.lease_id, namespaces_.TenantOf(id, from.principal), kNoSlot,
                       namespaces_.At(id).policy.ttl_default, &none, &metadata, &none},
                 ++last_token_, Cause::kAcquired);
  }
  const Slot slot = resource == kNoSlot ? kNoSlot : holds_.Find(resource, command.lease_id);
  if (slot == kNoSlot) {
    return NotRenewed{resources_.HowItEnded(id, command.resource, command.lease_id), {}, {}};
  }
  const Lease& lease = holds_[slot];
  if (OnRecoveredSession(lease) && !holds_.OnEndedSession(lease)) {
    return NotRenewed{Cause::kSessionExpired, {}, {}};
  }
  const LeaseEnd end = holds_.EndOf(context.floors, lease);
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
  const Duration hold_max = namespaces_.At(id).policy.hold_max;
  if (lease.frozen || (hold_max > Duration{} && lease.granted_at + hold_max < context.now)) {
    return NotRenewed{Cause::kHoldLimit, left, {}};
  }
  holds_.Renew(context, slot);
  return Renewed{lease.ttl, holds_.EndOf(context.floors, lease).at - context.now};
}

Released Locks::Run(Context& context, const Origin& from, const Release& command) {
  const NamespaceId id = from.name_space;
  Slot lease = SettleLease(context, id, command.resource, command.lease_id);
  if (Planted(Bug::kOldLeaseReleases) && lease == kNoSlot) {
    const Slot resource = resources_.Find(id, command.resource);
    lease = resource == kNoSlot ? kNoSlot : Holds::Oldest(resources_[resource]);
  }
  if (lease == kNoSlot) {
    const Cause cause = resources_.HowItEnded(id, command.resource, command.lease_id);
    return Released{cause == Cause::kReleased, cause};
  }
  EndNow(context, lease, Cause::kReleased);
  return Released{true, Cause::kReleased};
}

Cause Locks::WhyNotHeld(Context& context, NamespaceId id, const std::string& name,
                        const Id128& lease_id) {
  Slot lease = SettleLease(context, id, name, lease_id);
  if (Planted(Bug::kFormerLeaderProclaims) && lease == kNoSlot) {
    const Slot resource = resources_.Find(id, name);
    lease = resource == kNoSlot ? kNoSlot : resources_[resource].lease;
  }
  if (lease == kNoSlot) {
    return resources_.HowItEnded(id, name, lease_id);
  }
  if (resources_[holds_[lease].resource].shared != nullptr) {
    return Cause::kNeverHeld;
  }
  return OnRecoveredSession(holds_[lease]) ? Cause::kSessionExpired : Cause::kNone;
}

Proclaimed Locks::Run(Context& context, const Origin& from, const Proclaim& command) {
  if (const Cause ended = WhyNotHeld(context, from.name_space, command.resource, command.lease_id);
      ended != Cause::kNone) {
    return Proclaimed{false, ended};
  }
  holds_.Proclaim(context, resources_[resources_.Find(from.name_space, command.resource)].lease,
                  command.value);
  return Proclaimed{true, Cause::kNone};
}

std::string Locks::NextOwner(const Resource& resource, Token token, Timestamp free_at) const {
  if (resource.queue == nullptr) {
    return {};
  }
  const auto& attached = resource.queue->attached;
  const auto next = std::find_if(attached.begin(), attached.end(), [&](const auto& entry) {
    return queues_[entry.second].deadline >= free_at;
  });
  if (next == attached.end()) {
    return {};
  }
  const Waiter& waiter = queues_[next->second];
  if (token == 0 || resource.shared == nullptr) {
    return waiter.owner;
  }
  SharedHolds others = *resource.shared;
  others.Remove(token, std::nullopt);
  const bool fits =
      waiter.share.has_value()
          ? others.Fits(*waiter.share, resources_.PolicyOf(resource).holders_per_resource)
          : others.empty();
  return fits ? waiter.owner : std::string();
}

Broken Locks::Run(Context& context, const Origin& from, const Break& command) {
  const Slot slot = Settle(context, from.name_space, command.resource);
  if (slot == kNoSlot) {
    return Broken{};
  }
  const Resource& resource = resources_[slot];
  std::vector<Slot> leases;
  std::vector<Slot> overdue;
  Timestamp free_at = context.now;
  holds_.ForEachOf(resource, command.token == 0 ? 0 : command.token - 1, [&](Slot at) {
    const Lease& lease = holds_[at];
    if (command.token != 0 && lease.token != command.token) {
      return false;
    }
    const LeaseEnd end{holds_.EndOf(context.floors, lease).at, Cause::kBroken};
    free_at = std::max(free_at, holds_.DelayAfter(lease, end, context.now).value_or(end.at));
    (holds_.IsOver(context.floors, lease, context.now) ? overdue : leases).push_back(at);
    return true;
  });
  if (leases.empty()) {
    return Broken{};
  }
  Broken broken;
  broken.result = BreakResult::kWouldBreak;
  broken.holder =
      std::make_unique<HolderView>(holds_.View(context.floors, holds_[leases[0]], context.now));
  broken.next_owner = NextOwner(resource, command.token, command.now ? context.now : free_at);
  bool is_fenced = resources_.PolicyOf(resource).protection == Guarantee::kFenced;
  if (resource.shared != nullptr) {
    broken.sharing = resource.shared->View();
    for (std::size_t i = 0; i < std::min(leases.size(), kHoldersShown); ++i) {
      broken.holders.push_back(holds_.View(context.floors, holds_[leases[i]], context.now));
    }
    // The generation outlives one holder, so only the guard of a slot would reject it (H7, H8).
    is_fenced = is_fenced && (command.token == 0 || broken.holder->shared->slot.has_value());
  }
  if (command.now && !is_fenced && !command.unsafe) {
    broken.result = BreakResult::kUnsafeRefused;
    return broken;
  }
  if (command.dry_run) {
    return broken;
  }
  broken.result = command.now ? BreakResult::kEndedNow : BreakResult::kRevoking;
  for (const Slot lease : leases) {
    if (command.now) {
      holds_.Break(context, lease, command.reason);
    } else {
      holds_.Revoke(context, lease, command.reason);
    }
  }
  // All holds end before the hand-over, so that the next one starts a generation.
  for (const Slot lease : overdue) {
    holds_.End(context, lease, holds_.EndOf(context.floors, holds_[lease]), /*may_delay=*/true);
  }
  HandOver(context, slot);
  return broken;
}

}  // namespace holdfast::core
