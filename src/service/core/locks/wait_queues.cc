#include "service/core/locks/wait_queues.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/base/planted.h"
#include "service/core/locks/fields.h"

namespace holdfast::core {
namespace {

// The bits of one stored field of a waiter. Below feature level 6 it is the boolean `attached`.
constexpr std::uint8_t kStoredAttached = 1;
constexpr std::uint8_t kStoredShareFollows = 2;

}  // namespace

// This looks through the shorter of the two lists that would have the waiter.
Slot WaitQueues::FindOfSession(Slot resource, Slot session) const {
  const WaitQueue* queue = resources_[resource].queue.get();
  if (queue == nullptr) {
    return kNoSlot;
  }
  const SlotList& waits = sessions_.At(session).waits;
  const bool by_session = waits.size < queue->all.size;
  Slot slot = by_session ? waits.first : queue->all.first;
  while (slot != kNoSlot) {
    const Waiter& waiter = waiters_[slot];
    if (waiter.resource == resource && waiter.session == session) {
      break;
    }
    slot = (by_session ? waiter.on_session : waiter.in_queue).next;
  }
  return slot;
}

const Waiter& WaitQueues::Add(Context& context, Waiter waiter) {
  HF_CHECK(waiter.attached && waiter.record != kNoSlot, "a new waiter is a request that is open");
  waiter.id = ++last_id_;
  const Slot slot = waiters_.Add();
  const Waiter& added = waiters_[slot] = std::move(waiter);
  Register(context.timers, slot);
  if (added.session != kNoSlot) {
    PushBack<Waiter, &Waiter::on_session>(waiters_, sessions_.At(added.session).waits, slot);
  }
  Emit(context, added, EventKind::kWaiting, Cause::kNone);
  return added;
}

void WaitQueues::Register(Timers& timers, Slot slot) {
  const Waiter& waiter = waiters_[slot];
  Resource& resource = resources_[waiter.resource];
  if (resource.queue == nullptr) {
    resource.queue = std::make_unique<WaitQueue>();
  }
  PushBack<Waiter, &Waiter::in_queue>(waiters_, resource.queue->all, slot);
  UpdateRank(waiter.resource);
  if (waiter.attached) {
    resource.queue->attached.emplace(waiter.id, slot);
  } else {
    timers.Set(Timer{waiter.detach_at, TimerKind::kDetach, waiter.id, slot});
  }
  timers.Set(Timer{waiter.deadline, TimerKind::kWait, waiter.id, slot});
  by_id_.emplace(waiter.id, slot);
  ++namespaces_.TenantAt(waiter.tenant).waiters;
  ++namespaces_.At(resource.name_space).waiters;
  namespaces_.Reference(waiter.tenant);
}

void WaitQueues::Remove(Context& context, Slot slot) {
  const Waiter& waiter = waiters_[slot];
  HF_CHECK(waiter.resource != kNoSlot, "a waiter leaves its queue once");
  Resource& resource = resources_[waiter.resource];
  context.timers.Cancel(waiter.deadline, TimerKind::kWait, waiter.id);
  resource.queue->attached.erase(std::pair(waiter.id, slot));
  if (!waiter.attached) {
    context.timers.Cancel(waiter.detach_at, TimerKind::kDetach, waiter.id);
  }
  Unlink<Waiter, &Waiter::in_queue>(waiters_, resource.queue->all, slot);
  UpdateRank(waiter.resource);
  if (resource.queue->all.empty()) {
    Resume(resource);
    resource.queue = nullptr;
  }
  if (waiter.session != kNoSlot) {
    Unlink<Waiter, &Waiter::on_session>(waiters_, sessions_.At(waiter.session).waits, slot);
  }
  by_id_.erase(waiter.id);
  --namespaces_.TenantAt(waiter.tenant).waiters;
  --namespaces_.At(resource.name_space).waiters;
  namespaces_.Unreference(waiter.tenant);
  waiters_.Free(slot);
}

void WaitQueues::UpdateRank(Slot resource) {
  WaitQueue& queue = *resources_[resource].queue;
  if (queue.rank.length > 0) {
    const bool was_indexed = by_rank_.erase(queue.rank) == 1;
    HF_CHECK(was_indexed, "every queue is indexed under its length");
  }
  if (!queue.all.empty()) {
    queue.rank = {queue.all.size, waiters_[queue.all.first].id};
    by_rank_.emplace(queue.rank, resource);
  }
}

void WaitQueues::Attach(Context& context, Slot slot) {
  Waiter& waiter = waiters_[slot];
  ++waiter.attachment;
  if (!waiter.attached) {
    context.timers.Cancel(waiter.detach_at, TimerKind::kDetach, waiter.id);
    waiter.attached = true;
    resources_[waiter.resource].queue->attached.emplace(waiter.id, slot);
  }
}

void WaitQueues::Detach(Context& context, Slot slot) {
  Waiter& waiter = waiters_[slot];
  if (!waiter.attached) {
    return;
  }
  Resource& resource = resources_[waiter.resource];
  waiter.attached = false;
  if (!Planted(Bug::kWakesDetached)) {
    resource.queue->attached.erase(std::pair(waiter.id, slot));
  }
  waiter.detach_at = context.now + resources_.PolicyOf(resource).detach_grace;
  context.timers.Set(Timer{waiter.detach_at, TimerKind::kDetach, waiter.id, slot});
}

void WaitQueues::Postpone(Slot slot) {
  Resource& resource = resources_[slot];
  const Slot first = FirstAttached(resource);
  HF_CHECK(first != kNoSlot && resource.shared != nullptr,
           "only a hand-over to further shared holders is postponed");
  Resume(resource);
  resource.queue->postponed_at = waiters_[first].id;
  postponed_.emplace(waiters_[first].id, slot);
}

void WaitQueues::Resume(Resource& resource) {
  if (resource.queue != nullptr && resource.queue->postponed_at != 0) {
    postponed_.erase(std::exchange(resource.queue->postponed_at, 0));
  }
}

void WaitQueues::Emit(Context& context, const Waiter& waiter, EventKind kind, Cause cause) const {
  const Resource& resource = resources_[waiter.resource];
  Event& event = resources_.Emit(context, resource, kind, cause, waiter.tenant, waiter.owner);
  if (waiter.share.has_value()) {
    event.shared = SharedEvent{*waiter.share, std::nullopt,
                               resource.shared == nullptr ? 0 : resource.shared->holders()};
  }
}

WaiterView WaitQueues::View(const Waiter& waiter, Timestamp as_of) const {
  return {.owner = waiter.owner,
          .principal = namespaces_.TenantAt(waiter.tenant).principal,
          .waiting_for = as_of - waiter.queued_at,
          .wait_left = std::max(waiter.deadline - as_of, Duration{}),
          .detached = !waiter.attached,
          .share = waiter.share};
}

void WaitQueues::Save(const Resource& resource, ArchiveWriter& out) const {
  out(resource.queue_length());
  if (resource.queue == nullptr) {
    return;
  }
  for (Slot slot = resource.queue->all.first; slot != kNoSlot;
       slot = waiters_[slot].in_queue.next) {
    const Waiter& waiter = waiters_[slot];
    const std::uint64_t session =
        waiter.session == kNoSlot ? 0 : sessions_.At(waiter.session).number;
    out(waiter.id, namespaces_.TenantAt(waiter.tenant).principal, session,
        requests_.At(waiter.record).request_id, waiter.owner, waiter.metadata, waiter.value,
        waiter.ttl, waiter.lease_id, waiter.queued_at, waiter.deadline, waiter.attachment);
    const auto flags = static_cast<std::uint8_t>((waiter.attached ? kStoredAttached : 0) |
                                                 (waiter.share ? kStoredShareFollows : 0));
    out(flags, waiter.detach_at);
    if (waiter.share.has_value()) {
      out(*waiter.share);
    }
  }
  if (resource.shared != nullptr) {
    out(resource.queue->postponed_at);
  }
}

void WaitQueues::Load(Slot resource_slot, ArchiveReader& reader, Timers& timers) {
  const Resource& resource = resources_[resource_slot];
  std::uint64_t count = 0;
  reader(count);
  for (std::uint64_t i = 0; i < count && reader.ok(); ++i) {
    const Slot slot = waiters_.Add();
    Waiter& waiter = waiters_[slot];
    std::string principal;
    std::string request_id;
    std::uint64_t session = 0;
    reader(waiter.id, principal, session, request_id, waiter.owner, waiter.metadata, waiter.value,
           waiter.ttl, waiter.lease_id, waiter.queued_at, waiter.deadline, waiter.attachment);
    std::uint8_t flags = 0;
    reader(flags, waiter.detach_at);
    waiter.attached = (flags & kStoredAttached) != 0;
    if ((flags & kStoredShareFollows) != 0) {
      reader(waiter.share.emplace());
    }
    if (flags > (kStoredAttached | kStoredShareFollows) ||
        !Check(waiter.share.value_or(Share{})).ok()) {
      return reader.Fail();
    }
    waiter.resource = resource_slot;
    waiter.tenant = namespaces_.TenantOf(resource.name_space, principal);
    waiter.record = requests_.Find(waiter.tenant, request_id);
    waiter.session = session == 0 ? kNoSlot : sessions_.ByNumber(session);
    if (waiter.record == kNoSlot || requests_.At(waiter.record).kind != RecordKind::kWaiting ||
        (session != 0 && waiter.session == kNoSlot) || !History::Fits(waiter.owner, {}) ||
        by_id_.contains(waiter.id)) {
      return reader.Fail();
    }
    Register(timers, slot);
  }
  if (resource.queue != nullptr && resource.shared != nullptr) {
    WaiterId& postponed_at = resource.queue->postponed_at;
    reader(postponed_at);
    if (postponed_at != 0 && !postponed_.emplace(postponed_at, resource_slot).second) {
      reader.Fail();
    }
  }
}

bool WaitQueues::LinkToSession(WaiterId id, Slot session) {
  SlotList& list = sessions_.At(session).waits;
  const auto found = by_id_.find(id);
  if (found == by_id_.end() || waiters_[found->second].session != session ||
      IsLinked(list, waiters_[found->second].on_session, found->second)) {
    return false;
  }
  PushBack<Waiter, &Waiter::on_session>(waiters_, list, found->second);
  return true;
}

std::string WaitQueues::CheckQueue(const Resource& resource, const Timers& timers) const {
  const WaitQueue& queue = *resource.queue;
  std::size_t attached = 0;
  WaiterId last = 0;
  for (Slot at = queue.all.first; at != kNoSlot; at = waiters_[at].in_queue.next) {
    const Waiter& waiter = waiters_[at];
    if (std::exchange(last, waiter.id) >= waiter.id) {
      return "queue of " + resource.name + " is out of order";
    }
    attached += waiter.attached ? 1 : 0;
    if (waiter.attached != queue.attached.contains(std::pair(waiter.id, at))) {
      return "attachment of a waiter of " + resource.name + " is wrong";
    }
    if (!timers.Has(waiter.deadline, TimerKind::kWait, waiter.id) ||
        (!waiter.attached && !timers.Has(waiter.detach_at, TimerKind::kDetach, waiter.id))) {
      return "a waiter of " + resource.name + " has no timer";
    }
    if (requests_.At(waiter.record).kind != RecordKind::kWaiting ||
        requests_.At(waiter.record).waiter != waiter.id) {
      return "a waiter of " + resource.name + " is not remembered as waiting";
    }
  }
  if (attached != queue.attached.size()) {
    return "attached waiters of " + resource.name + " are miscounted";
  }
  if (queue.postponed_at != 0 &&
      (resource.shared == nullptr || !postponed_.contains(queue.postponed_at))) {
    return "the postponed hand-over of " + resource.name + " would be lost";
  }
  return by_rank_.contains({queue.all.size, waiters_[queue.all.first].id})
             ? ""
             : resource.name + " is missing from an index";
}

std::string WaitQueues::FindInconsistency(const std::vector<Slot>& all,
                                          const Timers& timers) const {
  std::size_t queues = 0;
  for (const Slot slot : all) {
    if (const Resource& resource = resources_[slot]; resource.queue != nullptr) {
      ++queues;
      if (std::string wrong = CheckQueue(resource, timers); !wrong.empty()) {
        return wrong;
      }
    }
  }
  absl::btree_map<Slot, std::uint64_t> by_tenant;
  for (const auto& [id, slot] : by_id_) {
    ++by_tenant[waiters_[slot].tenant];
  }
  for (const auto& [tenant, count] : by_tenant) {
    if (namespaces_.TenantAt(tenant).waiters != count) {
      return "the waiters of a tenant are miscounted";
    }
  }
  return by_id_.size() == size() && by_rank_.size() == queues ? ""
                                                              : "waiters or queues are miscounted";
}

}  // namespace holdfast::core
