#include "service/core/locks/holds.h"

#include <algorithm>

#include "common/base/check.h"
#include "common/base/planted.h"
#include "service/core/limits.h"

namespace holdfast::core {
namespace {

// What the owner of a session would not expect of one of its holds.
bool IsRevocation(Cause cause) {
  return cause != Cause::kReleased && cause != Cause::kCancelled &&
         cause != Cause::kSessionClosed && cause != Cause::kSessionExpired;
}

std::optional<std::uint32_t> SharedHoldersOf(const Resource& resource) {
  return resource.shared == nullptr ? std::nullopt : std::optional(resource.shared->holders());
}

void AddSharedHold(const SharedHold& hold, const Resource& resource, Event& event) {
  event.shared = SharedEvent{hold.share, hold.slot, resource.shared->holders()};
}

}  // namespace

Slot Holds::Find(Slot resource, const Id128& lease_id) const {
  if (resources_[resource].shared != nullptr) {
    return static_cast<Slot>(
        shared_by_id_.Find(HashOfLeaseId(lease_id), [&](SlotIndex::Location location) {
          const Lease& lease = leases_[static_cast<Slot>(location)];
          return lease.id == lease_id && lease.resource == resource;
        }));
  }
  const Slot slot = resources_[resource].lease;
  return slot != kNoSlot && leases_[slot].id == lease_id ? slot : kNoSlot;
}

Slot Holds::FindByToken(const Resource& resource, Token token) const {
  Slot found = kNoSlot;
  ForEachOf(resource, token - 1, [&](Slot slot) {
    found = leases_[slot].token == token ? slot : kNoSlot;
    return false;
  });
  return found;
}

Slot Holds::FindOfSession(Slot resource, Slot session) const {
  // This looks through the shorter of the two lists that would have the lease.
  const SlotList& holds = sessions_.At(session).holds;
  if (holds.size < SharedHoldersOf(resources_[resource]).value_or(0)) {
    Slot slot = holds.first;
    while (slot != kNoSlot && leases_[slot].resource != resource) {
      slot = leases_[slot].on_session.next;
    }
    return slot;
  }
  Slot found = kNoSlot;
  ForEachOf(resources_[resource], 0, [&](Slot slot) {
    found = leases_[slot].session == session ? slot : kNoSlot;
    return found == kNoSlot;
  });
  return found;
}

Slot Holds::Oldest(const Resource& resource) {
  if (resource.shared != nullptr && resource.shared->holders() > 0) {
    return resource.shared->current().begin()->second.lease;
  }
  return resource.lease;
}

std::optional<SharedHold> Holds::SharedHoldOf(const Lease& lease) const {
  const SharedHolds* shared = resources_[lease.resource].shared.get();
  return shared == nullptr ? std::nullopt : std::optional(shared->current().at(lease.token).hold);
}

bool Holds::Fits(const Resource& resource, const std::optional<Share>& share) const {
  if (resource.shared == nullptr || !share.has_value()) {
    return resource.is_free();
  }
  return resource.shared->Fits(*share, resources_.PolicyOf(resource).holders_per_resource);
}

Slot Holds::Begin(Context& context, Slot resource_slot, const Claim& claim, Token token,
                  Cause cause) {
  Resource& resource = resources_[resource_slot];
  HF_CHECK(Fits(resource, claim.share), "a lease begins only if it fits");
  const Slot slot = leases_.Add();
  Lease& lease = leases_[slot];
  lease.id = claim.lease_id;
  lease.token = Planted(Bug::kTokenPerResource) ? resource.last_token + 1 : token;
  lease.owner = *claim.owner;
  // Most leases have neither metadata nor a value, and even an empty copy takes time.
  if (!claim.metadata->empty()) {
    lease.metadata = *claim.metadata;
  }
  lease.resource = resource_slot;
  lease.tenant = claim.tenant;
  lease.session = claim.session;
  lease.ttl = claim.ttl;
  lease.provisional = claim.provisional;
  lease.promise = lease.provisional ? std::min(claim.ttl, kProvisionalMax) : claim.ttl;
  lease.granted_at = context.now;
  lease.renewed_at = context.now;
  lease.deadline = context.now + lease.promise;
  lease.since = context.wall;
  if (!claim.value->empty() &&
      (cause != Cause::kHandedOver || !Planted(Bug::kHandOverDropsValue))) {
    lease.value = *claim.value;
  }
  if (resource.is_free()) {
    resources_.names().OnInUse(resource_slot);
  }
  if (claim.share.has_value()) {
    if (resource.shared == nullptr) {
      resource.shared = std::make_unique<SharedHolds>();
    }
    resource.shared->Add(lease.token, slot, *claim.share);
  } else {
    resource.lease = slot;
  }
  resource.last_token = lease.token;
  Register(slot);
  PushBack<Lease, &Lease::by_age>(leases_, by_age_, slot);
  if (claim.session != kNoSlot) {
    PushBack<Lease, &Lease::on_session>(leases_, sessions_.At(claim.session).holds, slot);
  }
  if (HasOwnEnd(lease)) {
    StartTimer(context, slot, lease.deadline);
  } else if (const Duration hold_max = resources_.PolicyOf(resource).hold_max;
             hold_max > Duration{}) {
    StartTimer(context, slot, lease.granted_at + hold_max);
  }
  resources_.AddTransition(context, lease, cause, SharedHoldersOf(resource));
  Emit(context, lease, EventKind::kGranted, cause);
  return slot;
}

void Holds::Register(Slot slot) {
  const Lease& lease = leases_[slot];
  const Resource& resource = resources_[lease.resource];
  ++namespaces_.TenantAt(lease.tenant).holds;
  ++namespaces_.At(resource.name_space).holds;
  namespaces_.Reference(lease.tenant);
  if (!lease.value.empty()) {
    elections_.emplace(ResourceKey(resource.name_space, resource.name), lease.resource);
  }
  if (resource.shared != nullptr) {
    shared_by_id_.Insert(HashOfLeaseId(lease.id), slot);
  }
}

void Holds::Unregister(Slot slot) {
  const Lease& lease = leases_[slot];
  const Resource& resource = resources_[lease.resource];
  --namespaces_.TenantAt(lease.tenant).holds;
  --namespaces_.At(resource.name_space).holds;
  namespaces_.Unreference(lease.tenant);
  if (!lease.value.empty()) {
    elections_.erase(ResourceKeyView(resource.name_space, resource.name));
  }
  if (resource.shared != nullptr) {
    shared_by_id_.Erase(HashOfLeaseId(lease.id), slot);
  }
}

void Holds::End(Context& context, Slot slot, const LeaseEnd& end, bool may_delay) {
  Lease& lease = leases_[slot];
  HF_CHECK(lease.resource != kNoSlot && end.cause != Cause::kNone,
           "a lease ends once, for a cause");
  Resource& resource = resources_[lease.resource];
  const std::optional<Timestamp> until =
      may_delay ? DelayAfter(lease, end, context.now) : std::nullopt;
  CancelTimer(context, lease);
  if (lease.session != kNoSlot) {
    Session& session = sessions_.At(lease.session);
    Unlink<Lease, &Lease::on_session>(leases_, session.holds, slot);
    session.revocations += IsRevocation(end.cause) ? 1 : 0;
  }
  Event& event = Emit(context, lease, EventKind::kEnded, end.cause);
  const Timestamp promised =
      HasOwnEnd(lease) ? lease.deadline : sessions_.At(lease.session).deadline;
  event.late = std::max(Duration{}, context.now - promised);
  if (!lease.reason.empty()) {
    event.reason = lease.reason;
  }
  if (resource.shared != nullptr) {
    AddSharedHold(resource.shared->Remove(lease.token, until), resource, event);
  }
  resources_.AddTransition(context, lease, end.cause, SharedHoldersOf(resource));
  Unregister(slot);
  Unlink<Lease, &Lease::by_age>(leases_, by_age_, slot);
  if (resource.shared == nullptr) {
    resource.lease = kNoSlot;
    resource.key_value = nullptr;
    resource.of_kubernetes = false;
    resource.delayed = until.has_value();
    resource.delay_until = until.value_or(resource.delay_until);
  } else if (resource.shared->empty()) {
    resource.shared = nullptr;
  }
  if (until.has_value()) {
    RegisterDelay(context.timers, lease.resource, *until, lease.token);
    if (Tenure& tenure = namespaces_.At(resource.name_space).tenure; tenure.epoch != 0) {
      tenure.delayed_until = std::max(tenure.delayed_until, *until);
    }
  }
  leases_.Free(slot);
}

std::optional<Timestamp> Holds::DelayAfter(const Lease& lease, const LeaseEnd& end,
                                           Timestamp at) const {
  const Resource& resource = resources_[lease.resource];
  const Duration lock_delay = resources_.PolicyOf(resource).lock_delay;
  // A holder that released, closed its session or never confirmed cannot have work under way; one
  // that vanished can.
  const bool may_still_act = end.cause == Cause::kExpired || end.cause == Cause::kSessionExpired ||
                             end.cause == Cause::kBroken;
  // Redis libraries give up waiting before a lock-delay would be over. Kubernetes electors keep a
  // margin of their own, which is the time from their renew deadline to the end of the lease.
  if (!may_still_act || resource.key_value != nullptr || resource.of_kubernetes ||
      lock_delay <= Duration{} || end.at + lock_delay < at) {
    return std::nullopt;
  }
  return end.at + lock_delay;
}

void Holds::RegisterDelay(Timers& timers, Slot resource, Timestamp until, Token token) {
  delayed_.insert(resource);
  ++namespaces_.At(resources_[resource].name_space).delays;
  timers.Set(Timer{until, TimerKind::kDelay, token, resource});
}

bool Holds::EndDelays(Context& context, Slot slot, Timestamp at) {
  Resource& resource = resources_[slot];
  bool has_ended = false;
  const auto unregister = [&](Timestamp until, Token token) {
    context.timers.Cancel(until, TimerKind::kDelay, token);
    --namespaces_.At(resource.name_space).delays;
    has_ended = true;
  };
  if (resource.delayed && resource.delay_until < at) {
    unregister(resource.delay_until, resource.last_token);
    resource.delayed = false;
  }
  while (resource.shared != nullptr && !resource.shared->delays().empty()) {
    const auto [until, token] = resource.shared->delays().begin()->first;
    if (!(until < at)) {
      break;
    }
    unregister(until, token);
    resource.shared->EndFirstDelay();
    if (resource.shared->empty()) {
      resource.shared = nullptr;
    }
  }
  if (has_ended && !DelayedUntil(resource).has_value()) {
    delayed_.erase(slot);
  }
  return has_ended;
}

std::optional<Timestamp> Holds::DelayedUntil(const Resource& resource) {
  if (resource.shared != nullptr && !resource.shared->delays().empty()) {
    return resource.shared->delays().rbegin()->first.first;
  }
  return resource.delayed ? std::optional(resource.delay_until) : std::nullopt;
}

LeaseEnd Holds::EndOf(const EpochFloors& floors, const Lease& lease) const {
  const Cause own = lease.revoking      ? Cause::kBroken
                    : lease.provisional ? Cause::kUnconfirmed
                                        : Cause::kExpired;
  if (lease.session == kNoSlot) {
    return LeaseEnd{OwnEnd(floors, lease), own};
  }
  const Session& session = sessions_.At(lease.session);
  if (session.ended != Cause::kNone) {
    return LeaseEnd{session.ended_at, session.ended};
  }
  const Timestamp session_end = Sessions::End(floors, session);
  if (!HasOwnEnd(lease)) {
    return LeaseEnd{session_end, Cause::kSessionExpired};
  }
  const Timestamp own_end = OwnEnd(floors, lease);
  return own_end < session_end ? LeaseEnd{own_end, own}
                               : LeaseEnd{session_end, Cause::kSessionExpired};
}

void Holds::Renew(Context& context, Slot slot) {
  Lease& lease = leases_[slot];
  HF_CHECK(!lease.revoking && !lease.frozen, "a lease that is being ended is not renewed");
  if (lease.session == kNoSlot) {
    // Never shortens: an epoch's floor may reach further than now + ttl.
    lease.deadline = std::max(OwnEnd(context.floors, lease), context.now + lease.ttl);
    lease.promise = lease.ttl;
    lease.renewed_at = context.now;
  }
  if (!lease.provisional) {
    return;
  }
  lease.provisional = false;
  Emit(context, lease, EventKind::kConfirmed, Cause::kNone);
  if (lease.session != kNoSlot) {
    CancelTimer(context, lease);
    if (const Duration hold_max = resources_.PolicyOf(resources_[lease.resource]).hold_max;
        hold_max > Duration{}) {
      StartTimer(context, slot, lease.granted_at + hold_max);
    }
  }
}

void Holds::Retime(Context& context, Slot slot, Duration ttl) {
  Lease& lease = leases_[slot];
  HF_CHECK(lease.session == kNoSlot, "a lease on a session ends with that session");
  lease.ttl = ttl;
  lease.promise = ttl;
  lease.renewed_at = context.now;
  lease.deadline = context.now + ttl;
  if (lease.deadline < lease.timer_at) {
    CancelTimer(context, lease);
    StartTimer(context, slot, lease.deadline);
  }
}

void Holds::Revoke(Context& context, Slot slot, const std::string& reason) {
  Freeze(context, slot);
  Lease& lease = leases_[slot];
  lease.reason = reason;
  lease.revoking = true;
  Emit(context, lease, EventKind::kRevoking, Cause::kBroken).reason = reason;
}

void Holds::Break(Context& context, Slot slot, const std::string& reason) {
  leases_[slot].reason = reason;
  End(context, slot, {context.now, Cause::kBroken}, /*may_delay=*/false);
}

void Holds::Proclaim(Context& context, Slot slot, const std::string& value) {
  Lease& lease = leases_[slot];
  const Resource& resource = resources_[lease.resource];
  HF_CHECK(resource.lease == slot, "only the one holder of a lock proclaims a value");
  lease.value = value;
  if (!Planted(Bug::kProclaimSkipsIndex)) {
    if (value.empty()) {
      elections_.erase(ResourceKeyView(resource.name_space, resource.name));
    } else {
      elections_.emplace(ResourceKey(resource.name_space, resource.name), lease.resource);
    }
  }
  Emit(context, lease, EventKind::kProclaimed, Cause::kNone);
}

void Holds::StartTimer(Context& context, Slot slot, Timestamp at) {
  Lease& lease = leases_[slot];
  HF_CHECK(!lease.has_timer, "a lease has at most one timer");
  lease.timer_at = at;
  lease.has_timer = true;
  context.timers.Set(Timer{at, TimerKind::kLease, lease.token, slot});
}

void Holds::CancelTimer(Context& context, Lease& lease) {
  if (lease.has_timer) {
    context.timers.Cancel(lease.timer_at, TimerKind::kLease, lease.token);
    lease.has_timer = false;
  }
}

bool Holds::OnTimer(Context& context, Slot slot) {
  Lease& lease = leases_[slot];
  lease.has_timer = false;
  if (OnEndedSession(lease)) {
    return false;  // It ends with the other holds of its session.
  }
  if (HasOwnEnd(lease)) {
    const Timestamp end = OwnEnd(context.floors, lease);
    if (end <= lease.timer_at) {
      return true;
    }
    StartTimer(context, slot, end);  // It was renewed after the timer was set.
    return false;
  }
  const Duration hold_max = resources_.PolicyOf(resources_[lease.resource]).hold_max;
  if (hold_max > Duration{}) {
    if (lease.granted_at + hold_max < context.now) {
      Freeze(context, slot);
    } else {
      StartTimer(context, slot, lease.granted_at + hold_max);
    }
  }
  return false;
}

// From now on the session's keepalives do not extend this hold: it keeps the promise that it has.
void Holds::Freeze(Context& context, Slot slot) {
  Lease& lease = leases_[slot];
  if (lease.session == kNoSlot || lease.frozen) {
    return;
  }
  lease.frozen = true;
  Session& session = sessions_.At(lease.session);
  ++session.revocations;
  if (!lease.provisional) {  // A provisional one has a promise of its own already.
    lease.deadline = session.deadline;
    lease.renewed_at = session.renewed_at;
    lease.promise = session.ttl;
  }
  CancelTimer(context, lease);
  StartTimer(context, slot, OwnEnd(context.floors, lease));
}

Event& Holds::Emit(Context& context, const Lease& lease, EventKind kind, Cause cause) const {
  const Resource& resource = resources_[lease.resource];
  Event& event = resources_.Emit(context, resource, kind, cause, lease.tenant, lease.owner);
  event.token = lease.token;
  event.capability = lease.id;
  if (!lease.value.empty()) {
    event.value = lease.value;
  }
  event.of_key = resource.key_value != nullptr || resource.of_kubernetes;
  // End adds this itself, because the event counts the holds that remain.
  if (resource.shared != nullptr && kind != EventKind::kEnded) {
    AddSharedHold(resource.shared->current().at(lease.token).hold, resource, event);
  }
  return event;
}

Granted Holds::GrantOf(const Context& context, const Lease& lease) const {
  const Duration remaining = EndOf(context.floors, lease).at - context.now;
  return {.lease_id = lease.id,
          .token = lease.token,
          .ttl = lease.ttl,
          .remaining = remaining,
          .provisional = lease.provisional,
          .guarantee = resources_.PolicyOf(resources_[lease.resource]).protection,
          .expires_at = context.wall + remaining,
          .shared = SharedHoldOf(lease)};
}

HolderView Holds::View(const EpochFloors& floors, const Lease& lease, Timestamp as_of) const {
  HolderView view;
  view.owner = lease.owner;
  view.principal = namespaces_.TenantAt(lease.tenant).principal;
  view.token = lease.token;
  view.lease_id = lease.id;
  view.held_for = as_of - lease.granted_at;
  view.left = std::max(EndOf(floors, lease).at - as_of, Duration{});
  view.since = lease.since;
  view.provisional = lease.provisional;
  view.revoking = lease.revoking;
  view.metadata = lease.metadata;
  if (lease.session != kNoSlot) {
    view.session = sessions_.At(lease.session).id;
  }
  view.shared = SharedHoldOf(lease);
  return view;
}

}  // namespace holdfast::core
