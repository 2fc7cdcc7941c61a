// Requests for a lock: decided at once, queued, repeated or cancelled.
#include <algorithm>

#include "common/base/planted.h"
#include "service/core/checks.h"
#include "service/core/hash.h"
#include "service/core/limits.h"
#include "service/core/locks/locks.h"

namespace holdfast::core {
namespace {

RecordKind KindOfCancelled(const Context& context) {
  return context.Follows(OldRule::kCancelHidesCause) ? RecordKind::kCancelled
                                                     : RecordKind::kCancelledOnRequest;
}

// Whoever wants to cancel a request names its resource and owner.
std::uint64_t CancellerOf(const std::string& resource, const std::string& owner) {
  return Hash64(owner, Hash64(resource));
}

Refused RefusalWithCause(RefusalCode code, Cause cause) {
  Refused refused;
  refused.code = code;
  refused.cause = cause;
  return refused;
}

}  // namespace

Outcome Locks::Run(Context& context, const Origin& from, const Acquire& command) {
  const NamespaceId id = from.name_space;
  const Slot tenant = namespaces_.TenantOf(id, from.principal);
  if (tenant == kNoSlot) {
    return RefusalAtLimit(RefusalCode::kStateFull, "tenants", kTenantsMax);
  }
  requests_.NoteClient(context, tenant, command.client);
  if (const Slot known = requests_.Find(tenant, command.request_id); known != kNoSlot) {
    return Repeat(context, id, command, known);
  }
  if (requests_.IsBelowWatermark(tenant, command.client)) {
    // Its client has seen the response, so this is a late duplicate.
    return RefusalWithCause(RefusalCode::kEnded, Cause::kNone);
  }
  if (!requests_.HasRoom(tenant, command.request_id)) {
    Refused refused = RefusalAtLimit(RefusalCode::kTenantLimit, "request_bytes_per_tenant",
                                     namespaces_.At(id).policy.request_bytes_per_tenant);
    namespaces_.ForgetIfIdle(tenant);
    return refused;
  }
  const Slot record = requests_.Add(context, tenant, command.request_id, command.client);
  requests_.At(record).fingerprint = FingerprintOf(command);
  requests_.At(record).canceller = CancellerOf(command.resource, command.owner);
  return Decide(context, id, {command, tenant, record});
}

Status Locks::Admit(NamespaceId id, const Acquire& command) const {
  const Policy& policy = namespaces_.At(id).policy;
  return First({CheckRange(command.wait, Duration{}, policy.wait_max, "wait"),
                command.ttl == Duration{}
                    ? Status()
                    : CheckRange(command.ttl, policy.ttl_min, policy.ttl_max, "ttl")});
}

Outcome Locks::Decide(Context& context, NamespaceId id, Request request) {
  const Acquire& command = request.command;
  const Policy& policy = namespaces_.At(id).policy;
  if (policy.strict && policy.protection == Guarantee::kAdvisory) {
    return Refuse(context, RefusalCode::kFencingRequired, kNoSlot, request.record);
  }
  if (GrantsBlocked(context.now)) {
    return Refuse(context, RefusalCode::kGrantsBlocked, kNoSlot, request.record);
  }
  if (!IsZero(command.session)) {
    request.session = sessions_.Find(id, command.session);
    const bool usable =
        request.session != kNoSlot && sessions_.At(request.session).tenant == request.tenant &&
        !sessions_.IsOverForClient(context.floors, sessions_.At(request.session), context.now);
    if (!usable) {
      return Refuse(context, RefusalCode::kSessionEnded, kNoSlot, request.record);
    }
  }
  request.resource = Settle(context, id, command.resource);
  if (std::optional<Refused> barred = WhyBarred(context, id, 1, request.record)) {
    return std::move(*barred);
  }
  const bool is_full = last_token_ >= kTokenMax ||
                       (command.share.has_value() && holds_.shared_size() >= kResourcesMax);
  if (request.resource == kNoSlot && !is_full) {
    request.resource = resources_.Add(id, command.resource);
  }
  if (request.resource == kNoSlot || is_full) {
    return Refuse(context, RefusalCode::kStateFull, kNoSlot, request.record);
  }
  const Resource& resource = resources_[request.resource];
  // Nobody overtakes an attached waiter (H3).
  const bool is_first =
      WaitQueues::FirstAttached(resource) == kNoSlot || Planted(Bug::kReaderOvertakesWriter);
  const bool is_grantable = is_first && holds_.Fits(resource, command.share);
  if (request.session != kNoSlot) {
    if (const RefusalCode conflict = FindConflictOnSession(request, is_grantable);
        conflict != RefusalCode::kNone) {
      return Refuse(context, conflict, request.resource, request.record);
    }
  }
  if (!is_grantable) {
    return RefuseOrQueue(context, request);
  }
  if (!BelowHoldLimit(request.tenant)) {
    Outcome refused = Refuse(context, RefusalCode::kTenantLimit, request.resource, request.record);
    resources_.ForgetIfIdle(request.resource);
    return refused;
  }
  Claim claim{command.lease_id, request.tenant,    request.session, TtlOf(request),
              &command.owner,   &command.metadata, &command.value,  command.share};
#ifdef HOLDFAST_PLANTED_BUGS
  if (Planted(Bug::kPolicyFromNode) && request.session == kNoSlot) {
    claim.ttl += Seconds(PlantedNode());
  }
#endif
  return Grant(context, request.resource, claim, Cause::kAcquired, request.record);
}

Duration Locks::TtlOf(const Request& request) const {
  if (request.session != kNoSlot) {
    return sessions_.At(request.session).ttl;
  }
  const Policy& policy = resources_.PolicyOf(resources_[request.resource]);
  return request.command.ttl == Duration{}
             ? policy.ttl_default
             : std::clamp(request.command.ttl, policy.ttl_min, policy.ttl_max);
}

// A session may have several shared claims on a lock, but no other claim beside an exclusive one
// (H9). Its waiters for one lock therefore all have the same mode, and the first stands for all.
RefusalCode Locks::FindConflictOnSession(const Request& request, bool is_grantable) const {
  const bool is_shared = request.command.share.has_value();
  const bool shares_holds = is_shared && resources_[request.resource].shared != nullptr;
  if (!shares_holds && holds_.FindOfSession(request.resource, request.session) != kNoSlot) {
    return RefusalCode::kAlreadyHeld;
  }
  const Slot waiter = queues_.FindOfSession(request.resource, request.session);
  if (waiter == kNoSlot) {
    return RefusalCode::kNone;
  }
  // A detached exclusive waiter has never kept its session from taking a free lock.
  const bool conflicts =
      queues_[waiter].share.has_value() != is_shared || (!is_shared && !is_grantable);
  return conflicts ? RefusalCode::kAlreadyWaiting : RefusalCode::kNone;
}

Refused Locks::Refuse(Context& context, RefusalCode code, Slot slot, Slot record) {
  Refused refused;
  refused.code = code;
  if (record != kNoSlot && !Planted(Bug::kForgetsRefusals)) {
    // A refusal is remembered too: a late duplicate of this request never grants.
    requests_.At(record).kind = RecordKind::kRefused;
    requests_.At(record).code = code;
  }
  if (code == RefusalCode::kGrantsBlocked && GrantsBlocked(context.now)) {
    refused.retry_after = blocked_until_ - context.now;
  }
  if (code == RefusalCode::kStateFull) {
    const char* table = holds_.shared_size() >= kResourcesMax ? "shared_holds=" : "resources=";
    refused.limit = last_token_ >= kTokenMax ? "fencing_tokens=" + std::to_string(kTokenMax)
                                             : table + std::to_string(kResourcesMax);
  }
  if (slot == kNoSlot) {
    return refused;
  }
  const Resource& resource = resources_[slot];
  const Policy& policy = resources_.PolicyOf(resource);
  refused.queue_length = resource.queue_length();
  const Duration at_least = refused.retry_after.value_or(Duration{});
  if (resource.held()) {
    refused.holder = std::make_unique<HolderView>(
        holds_.View(context.floors, holds_[Holds::Oldest(resource)], context.now));
    refused.retry_after = std::max(at_least, refused.holder->left);
  } else if (const std::optional<Timestamp> until = Holds::DelayedUntil(resource)) {
    refused.retry_after = std::max({at_least, *until - context.now, Duration{}});
  }
  if (resource.shared != nullptr) {
    refused.sharing = resource.shared->View();
    if (resource.shared->IsFull(policy.holders_per_resource)) {
      refused.limit = "holders_per_resource=" + std::to_string(policy.holders_per_resource);
    }
  }
  if (code == RefusalCode::kQueueFull) {
    refused.limit = "waiters_per_resource=" + std::to_string(policy.waiters_per_resource);
  } else if (code == RefusalCode::kTenantLimit) {
    refused.limit = "holds_per_tenant=" + std::to_string(policy.holds_per_tenant);
  }
  return refused;
}

Outcome Locks::RefuseOrQueue(Context& context, const Request& request) {
  const Acquire& command = request.command;
  const Resource& resource = resources_[request.resource];
  const auto refuse = [&](RefusalCode code) {
    return Refuse(context, code, request.resource, request.record);
  };
  if (command.wait == Duration{}) {
    return refuse(resource.held() ? RefusalCode::kHeld : RefusalCode::kDelayed);
  }
  const Policy& policy = resources_.PolicyOf(resource);
  if (resource.queue_length() >= policy.waiters_per_resource) {
    return refuse(RefusalCode::kQueueFull);
  }
  if (namespaces_.TenantAt(request.tenant).waiters >= policy.waiters_per_tenant) {
    Refused refused = refuse(RefusalCode::kTenantLimit);
    refused.limit = "waiters_per_tenant=" + std::to_string(policy.waiters_per_tenant);
    return refused;
  }
  Waiter waiter;
  waiter.resource = request.resource;
  waiter.tenant = request.tenant;
  waiter.session = request.session;
  waiter.record = request.record;
  waiter.owner = command.owner;
  waiter.metadata = command.metadata;
  waiter.value = command.value;
  waiter.share = command.share;
  waiter.ttl = TtlOf(request);
  waiter.lease_id = command.lease_id;
  waiter.queued_at = context.now;
  waiter.deadline = context.now + std::min(command.wait, policy.wait_max);
  const Waiter& added = queues_.Add(context, std::move(waiter));
  Record& remembered = requests_.At(request.record);
  remembered.kind = RecordKind::kWaiting;
  remembered.waiter = added.id;
  return Queued{added.id, added.attachment, resource.queue_length()};
}

void Locks::RemoveWaiter(Context& context, Slot slot, RefusalCode refusal, Cause cause) {
  const Waiter& waiter = queues_[slot];
  Record& record = requests_.At(waiter.record);
  record.waiter = 0;
  Refused refused = Refuse(context, refusal, waiter.resource, waiter.record);
  refused.cause = cause;
  --refused.queue_length;  // it has left
  // A dropped waiter is remembered as refused. Its retry then learns the cause, by which a client
  // decides whether to queue again.
  if (refusal == RefusalCode::kCancelled &&
      (cause == Cause::kCancelled || context.Follows(OldRule::kDroppedWaiterLooksCancelled))) {
    record.kind = KindOfCancelled(context);
  }
  requests_.Touch(context, waiter.record);
  queues_.Emit(context, waiter, EventKind::kWaiterLeft, cause);
  context.out.resolutions.push_back(Resolution{waiter.id, waiter.attachment, std::move(refused)});
  queues_.Remove(context, slot);
}

// The same request id again: the first answer, or what has become of it.
Outcome Locks::Repeat(Context& context, NamespaceId id, const Acquire& command, Slot record) {
  const std::uint64_t fingerprint = requests_.At(record).fingerprint;
  if (fingerprint != 0 && fingerprint != FingerprintOf(command)) {
    return RefusalWithCause(RefusalCode::kRequestIdReused, Cause::kNone);
  }
  if (requests_.At(record).kind == RecordKind::kWaiting) {
    const Slot waiter = queues_.by_id().at(requests_.At(record).waiter);
    const Slot resource = queues_[waiter].resource;
    if (!RemoveIfOver(context, waiter)) {
      return Reattach(context, waiter);
    }
    HandOver(context, resource);
  }
  const RecordKind kind = requests_.At(record).kind;
  if (kind == RecordKind::kGranted) {
    return RepeatGrant(context, id, command, record);
  }
  if (kind == RecordKind::kCancelled || kind == RecordKind::kCancelledOnRequest) {
    return RefusalWithCause(RefusalCode::kCancelled, kind == RecordKind::kCancelledOnRequest
                                                         ? Cause::kCancelled
                                                         : Cause::kNone);
  }
  // This is a refusal that a planted bug has forgotten, or a session with the same fingerprint.
  if (requests_.At(record).code == RefusalCode::kNone) {
    HF_CHECK(!IsFinal(requests_.At(record)), "a record that is decided again is not a packed copy");
    return Decide(context, id, {command, requests_.At(record).tenant, record});
  }
  Refused refused =
      Refuse(context, requests_.At(record).code, resources_.Find(id, command.resource), kNoSlot);
  if (refused.code == RefusalCode::kCancelled) {
    refused.cause = Cause::kDetachedTooLong;
  }
  if (const Duration block = RecoveryBlock(id, context.now);
      refused.code == RefusalCode::kGrantsBlocked && block > Duration{}) {
    refused.retry_after = block;
  }
  return refused;
}

Outcome Locks::RepeatGrant(Context& context, NamespaceId id, const Acquire& command, Slot record) {
  const Id128 lease_id = requests_.At(record).capability;
  const Timestamp remembered_until = requests_.At(record).expires_at;
  const Slot slot = SettleLease(context, id, command.resource, lease_id);
  if (slot == kNoSlot) {
    const bool is_known = resources_.Find(id, command.resource) != kNoSlot;
    return RefusalWithCause(
        RefusalCode::kEnded,
        is_known ? resources_.HowItEnded(id, command.resource, lease_id) : Cause::kNone);
  }
  const Lease& lease = holds_[slot];
  if (OnRecoveredSession(lease)) {
    return RefusalWithCause(RefusalCode::kEnded, Cause::kSessionExpired);
  }
  // A client that retries an acquire may never have heard of its grant. If that lease has expired
  // in the lost part of the log, a successor may be at work, and the client must not begin beside
  // it. This cannot happen to a lease that lasts for as long as its request may be retried.
  if (const Duration block = RecoveryBlock(id, context.now);
      block > Duration{} && lease.deadline < remembered_until) {
    Refused refused = RefusalWithCause(RefusalCode::kGrantsBlocked, Cause::kNone);
    refused.retry_after = block;
    return refused;
  }
  return holds_.GrantOf(context, lease);
}

Outcome Locks::Reattach(Context& context, Slot slot) {
  queues_.Attach(context, slot);
  const Waiter& waiter = queues_[slot];
  const Resource& resource = resources_[waiter.resource];
  const Queued queued{waiter.id, waiter.attachment, resource.queue_length()};
  // The lock may have been passed over this waiter while it was detached.
  if (const Slot settled = Settle(context, resource.name_space, std::string(resource.name));
      settled != kNoSlot) {
    HandOver(context, settled);
  }
  // If it was decided just now, the resolution follows with this very attachment.
  return queued;
}

Cancelled Locks::Run(Context& context, const Origin& from, const Cancel& command) {
  const NamespaceId id = from.name_space;
  const Slot tenant = namespaces_.TenantOf(id, from.principal);
  if (tenant == kNoSlot) {
    return Cancelled{CancelResult::kMemoryFull};
  }
  requests_.NoteClient(context, tenant, command.client);
  const Slot known = requests_.Find(tenant, command.request_id);
  if (known == kNoSlot) {
    if (requests_.IsBelowWatermark(tenant, command.client)) {
      return Cancelled{CancelResult::kAlreadyOver};
    }
    if (!requests_.HasRoom(tenant, command.request_id)) {
      namespaces_.ForgetIfIdle(tenant);
      return Cancelled{CancelResult::kMemoryFull};
    }
    Record& record =
        requests_.At(requests_.Add(context, tenant, command.request_id, command.client));
    record.kind = KindOfCancelled(context);
    record.code = RefusalCode::kCancelled;
    record.canceller = CancellerOf(command.resource, command.owner);
    return Cancelled{CancelResult::kBeforeArrival};
  }
  const Record& record = requests_.At(known);
  if (record.canceller != CancellerOf(command.resource, command.owner) ||
      record.kind == RecordKind::kSession) {
    return Cancelled{CancelResult::kNotYours};
  }
  if (record.kind == RecordKind::kWaiting) {
    const Slot waiter = queues_.by_id().at(record.waiter);
    const Slot resource = queues_[waiter].resource;
    if (RemoveIfOver(context, waiter)) {
      HandOver(context, resource);
      return Cancelled{CancelResult::kAlreadyOver};
    }
    Leave(context, waiter, RefusalCode::kCancelled, Cause::kCancelled);
    return Cancelled{CancelResult::kWaiterRemoved};
  }
  const Slot lease = record.kind == RecordKind::kGranted
                         ? SettleLease(context, id, command.resource, Id128(record.capability))
                         : kNoSlot;
  if (lease == kNoSlot) {
    return Cancelled{CancelResult::kAlreadyOver};
  }
  if (!holds_[lease].provisional && !Planted(Bug::kLateCancelEndsLease)) {
    return Cancelled{CancelResult::kStillGranted};
  }
  EndNow(context, lease, Cause::kCancelled);
  return Cancelled{CancelResult::kProvisionalReleased};
}

}  // namespace holdfast::core
