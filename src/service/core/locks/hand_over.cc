// Moves the queues: whenever a lease, a lock-delay or a wait ends, the lock goes to whoever is
// next.
#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/base/planted.h"
#include "service/core/limits.h"
#include "service/core/locks/locks.h"

namespace holdfast::core {
namespace {

// A client counts its lease from when it sent the request, and may have died since. After a long
// wait it must therefore renew the grant first. After a short one, neither matters more than for an
// immediate grant, and the renewal would halve the rate of a busy semaphore (H5).
bool NeedsConfirmation(const Waiter& waiter, Timestamp now) {
  constexpr Duration kShortWaitMax = Seconds(1);
  return !waiter.share.has_value() ||
         now - waiter.queued_at > std::min(kShortWaitMax, waiter.ttl / 10);
}

}  // namespace

Slot Locks::Settle(Context& context, NamespaceId id, const std::string& name) {
  const Slot slot = resources_.Find(id, name);
  if (slot == kNoSlot) {
    return kNoSlot;
  }
  const Resource& resource = resources_[slot];
  if (resource.lease != kNoSlot) {
    if (!holds_.IsOver(context.floors, holds_[resource.lease], context.now)) {
      return slot;
    }
    Expire(context, resource.lease);
  } else if (!resource.is_free() && holds_.EndDelays(context, slot, context.now)) {
    HandOver(context, slot);
  } else {
    return slot;
  }
  return resources_.Find(id, name);
}

Slot Locks::SettleLease(Context& context, NamespaceId id, const std::string& name,
                        const Id128& lease_id) {
  const Slot slot = Settle(context, id, name);
  const Slot lease = slot == kNoSlot ? kNoSlot : holds_.Find(slot, lease_id);
  if (lease != kNoSlot && resources_[slot].shared != nullptr &&
      holds_.IsOver(context.floors, holds_[lease], context.now)) {
    Expire(context, lease);
    return kNoSlot;
  }
  return lease;
}

void Locks::Expire(Context& context, Slot lease) {
  const Slot resource = holds_[lease].resource;
  holds_.End(context, lease, holds_.EndOf(context.floors, holds_[lease]), /*may_delay=*/true);
  HandOver(context, resource);
}

void Locks::EndNow(Context& context, Slot lease, Cause cause) {
  const Slot resource = holds_[lease].resource;
  holds_.End(context, lease, {context.now, cause}, /*may_delay=*/false);
  HandOver(context, resource);
}

bool Locks::CanHandOver(const Resource& resource) const {
  const Slot first = WaitQueues::FirstAttached(resource);
  return first != kNoSlot && holds_.Fits(resource, queues_[first].share);
}

// Only the waiters that are granted or refused get a response. The others hear nothing.
//
// The first waiter is served in this very batch, like the command or timer that made room for it.
// Further shared ones share the batch's budget, so that thousands of readers delay no other lock.
void Locks::HandOver(Context& context, Slot slot) {
  Resource& resource = resources_[slot];
  if (resource.queue == nullptr) {
    return resources_.ForgetIfIdle(slot);
  }
  queues_.Resume(resource);
  for (bool is_first = true; CanHandOver(resource); is_first = false) {
    if (!is_first && resource.shared != nullptr) {
      if (context.hand_overs_left == 0) {
        return queues_.Postpone(slot);
      }
      --context.hand_overs_left;
    }
    GrantOrRefuse(context, WaitQueues::FirstAttached(resource));
  }
  resources_.ForgetIfIdle(slot);
}

void Locks::GrantOrRefuse(Context& context, Slot slot) {
  if (RemoveIfOver(context, slot)) {
    return;
  }
  const Waiter& waiter = queues_[slot];
  const Resource& resource = resources_[waiter.resource];
  if (last_token_ >= kTokenMax ||
      (waiter.share.has_value() && holds_.shared_size() >= kResourcesMax)) {
    return RemoveWaiter(context, slot, RefusalCode::kStateFull, Cause::kNone);
  }
  if (BarredFor(context.now, resource.name_space, 1).has_value()) {
    return RemoveWaiter(context, slot, RefusalCode::kGrantsBlocked, Cause::kNone);
  }
  if (!BelowHoldLimit(waiter.tenant)) {
    return RemoveWaiter(context, slot, RefusalCode::kTenantLimit, Cause::kNone);
  }
  const Claim claim{waiter.lease_id, waiter.tenant, waiter.session,
                    waiter.ttl,      &waiter.owner, &waiter.metadata,
                    &waiter.value,   waiter.share,  NeedsConfirmation(waiter, context.now)};
  const Granted granted = Grant(context, waiter.resource, claim, Cause::kHandedOver, waiter.record);
  requests_.Touch(context, waiter.record);
  context.out.resolutions.push_back(Resolution{waiter.id, waiter.attachment, granted});
  queues_.Remove(context, slot);
  while (Planted(Bug::kWakesAll) && WaitQueues::FirstAttached(resource) != kNoSlot) {
    RemoveWaiter(context, WaitQueues::FirstAttached(resource), RefusalCode::kHeld, Cause::kNone);
  }
}

Granted Locks::Grant(Context& context, Slot resource, const Claim& claim, Cause cause,
                     Slot record) {
  HF_CHECK(last_token_ < kTokenMax, "a grant has a token");
  const Lease& lease = holds_[holds_.Begin(context, resource, claim, ++last_token_, cause)];
  Record& remembered = requests_.At(record);
  remembered.kind = RecordKind::kGranted;
  remembered.capability = lease.id;
  remembered.token = lease.token;
  return holds_.GrantOf(context, lease);
}

bool Locks::BelowHoldLimit(Slot tenant) const {
  const Tenant& usage = namespaces_.TenantAt(tenant);
  return usage.holds < namespaces_.At(usage.name_space).policy.holds_per_tenant;
}

bool Locks::RemoveIfOver(Context& context, Slot slot) {
  const Waiter& waiter = queues_[slot];
  if (waiter.session != kNoSlot &&
      Sessions::IsOver(context.floors, sessions_.At(waiter.session), context.now)) {
    RemoveWaiter(context, slot, RefusalCode::kSessionEnded,
                 Sessions::EndCause(sessions_.At(waiter.session)));
  } else if (waiter.deadline < context.now) {
    RemoveWaiter(context, slot, RefusalCode::kWaitTimeout, Cause::kWaitTimedOut);
  } else if (!waiter.attached && waiter.detach_at < context.now) {
    RemoveWaiter(context, slot, RefusalCode::kCancelled, Cause::kDetachedTooLong);
  } else {
    return false;
  }
  return true;
}

void Locks::Leave(Context& context, Slot waiter, RefusalCode refusal, Cause cause) {
  const Slot resource = queues_[waiter].resource;
  RemoveWaiter(context, waiter, refusal, cause);
  if (Planted(Bug::kQueueStallsWhenHeadLeaves)) {
    return resources_.ForgetIfIdle(resource);
  }
  HandOver(context, resource);
}

Done Locks::Run(Context& context, const Origin& /*from*/, const Detach& command) {
  const auto found = queues_.by_id().find(command.waiter);
  if (found != queues_.by_id().end() && queues_[found->second].attachment == command.attachment) {
    queues_.Detach(context, found->second);
    HandOver(context, queues_[found->second].resource);
  }
  return {};
}

void Locks::OnEpochStart(Context& context) {
  for (const auto& [id, slot] : queues_.by_id()) {
    queues_.Detach(context, slot);
  }
}

Done Locks::Run(Context& context, const Origin& /*from*/, const RecoverState& command) {
  last_token_ = std::max(last_token_, command.token_floor);
  blocked_until_ = std::max(blocked_until_, context.now + command.block);
  context.grants_blocked = GrantsBlocked(context.now);
  OnRecovery(context);
  return {};
}

void Locks::OnRecovery(Context& context) {
  // Whoever waited in the state that was lost or copied retries when grants are possible.
  while (!queues_.by_id().empty()) {
    const Slot waiter = queues_.by_id().begin()->second;
    const Slot resource = queues_[waiter].resource;
    RemoveWaiter(context, waiter, RefusalCode::kGrantsBlocked, Cause::kNone);
    resources_.ForgetIfIdle(resource);
  }
  const std::string reason = "the service was restored, which ends all shared holds";
  for (Slot slot = holds_.by_age().first; slot != kNoSlot; slot = holds_[slot].by_age.next) {
    const Lease& lease = holds_[slot];
    SharedHolds* shared = resources_[lease.resource].shared.get();
    if (shared == nullptr) {
      continue;
    }
    // Guards may have seen tokens of the lost log, and would reject the restored generation.
    if (!Planted(Bug::kRestoreKeepsGeneration)) {
      shared->EndGeneration();
    }
    if (!lease.revoking && !holds_.IsOver(context.floors, lease, context.now) &&
        !Planted(Bug::kRestoredReaderRenews)) {
      holds_.Revoke(context, slot, reason);
    }
  }
}

bool Locks::OnTimer(Context& context, const Timer& timer) {
  switch (timer.kind) {
    case TimerKind::kLease:
      if (holds_.OnTimer(context, timer.slot)) {
        Expire(context, timer.slot);
      }
      return true;
    case TimerKind::kWait:
      Leave(context, timer.slot, RefusalCode::kWaitTimeout, Cause::kWaitTimedOut);
      return true;
    case TimerKind::kDetach:
      Leave(context, timer.slot, RefusalCode::kCancelled, Cause::kDetachedTooLong);
      return true;
    case TimerKind::kDelay:
      holds_.EndDelays(context, timer.slot, context.now);
      HandOver(context, timer.slot);
      return true;
    case TimerKind::kSession:
    case TimerKind::kForgetRequests:
    case TimerKind::kForgetClients:
      break;
  }
  return false;
}

void Locks::Drain(Context& context) {
  while (context.due_left > 0) {
    const Slot slot = sessions_.FirstToDrain();
    if (slot == kNoSlot) {
      break;
    }
    --context.due_left;
    const Session& session = sessions_.At(slot);
    if (!session.holds.empty()) {
      Expire(context, session.holds.first);
    } else {
      Leave(context, session.waits.first, RefusalCode::kSessionEnded, session.ended);
    }
  }
  ContinueHandOvers(context);
}

void Locks::ContinueHandOvers(Context& context) {
  // A higher holders_per_resource makes room without any command about the lock. A search that
  // finds nothing changes nothing, so the counter need not be the same on every node.
  if (std::exchange(policy_changes_seen_, namespaces_.policy_changes()) !=
      namespaces_.policy_changes()) {
    for (const auto& [rank, slot] : queues_.by_rank()) {
      const Resource& resource = resources_[slot];
      if (resource.shared != nullptr && resource.queue->postponed_at == 0 &&
          CanHandOver(resource)) {
        queues_.Postpone(slot);
      }
    }
  }
  while (context.hand_overs_left > 0 && queues_.FirstPostponed() != kNoSlot) {
    --context.hand_overs_left;
    HandOver(context, queues_.FirstPostponed());
  }
}

}  // namespace holdfast::core
