// Answers to queries about locks.
#include <algorithm>

#include "service/core/limits.h"
#include "service/core/locks/locks.h"
#include "service/core/recovery/promises.h"

namespace holdfast::core {

HolderView Locks::ViewHolder(const EpochFloors& floors, const Resource& resource,
                             Timestamp as_of) const {
  const Lease& lease = *resource.lease;
  HolderView view;
  view.owner = lease.owner;
  view.principal = namespaces_.TenantAt(lease.tenant).principal;
  view.token = lease.token;
  view.lease_id = lease.id;
  view.held_for = as_of - lease.granted_at;
  view.left = std::max(EndOf(floors, resource).at - as_of, Duration{});
  view.since = lease.since;
  view.provisional = lease.provisional;
  view.revoking = lease.revoking;
  view.metadata = lease.metadata;
  if (lease.session != kNoSlot) {
    view.session = sessions_.At(lease.session).id;
  }
  return view;
}

WaiterView Locks::ViewWaiter(const Waiter& waiter, Timestamp as_of) const {
  return {waiter.owner, namespaces_.TenantAt(waiter.tenant).principal, as_of - waiter.queued_at,
          std::max(waiter.deadline - as_of, Duration{}), !waiter.attached};
}

ResourceView Locks::ViewShort(const EpochFloors& floors, const Resource& resource,
                              Timestamp as_of) const {
  ResourceView view;
  view.resource = resource.name;
  view.guarantee = PolicyOf(resource).protection;
  view.queue_length = resource.queue == nullptr ? 0 : resource.queue->all.size;
  if (resource.held) {
    const LeaseEnd end = EndOf(floors, resource);
    if (!IsOver(floors, resource, as_of)) {
      view.state = ResourceState::kTaken;
      view.holder = std::make_unique<HolderView>(ViewHolder(floors, resource, as_of));
      if (resource.lease->revoking) {
        view.holder->metadata.push_back({kBreakReasonKey, resource.lease->reason});
      }
      view.value = resource.lease->value;
    } else if (const auto until = DelayAfter(resource, end, as_of); until.has_value()) {
      // Not processed yet, but nobody would be granted it either.
      view.state = ResourceState::kDelayed;
      view.delay_left = *until - as_of;
    }
  } else if (resource.delayed && !(resource.delay_until < as_of)) {
    view.state = ResourceState::kDelayed;
    view.delay_left = resource.delay_until - as_of;
  }
  return view;
}

ResourceView Locks::Answer(const Look& look, const Describe& query) const {
  const Timestamp as_of = look.as_of;
  const Slot slot = Find(look.name_space, query.resource);
  if (slot == kNoSlot) {
    ResourceView view;
    view.resource = query.resource;
    view.guarantee = namespaces_.At(look.name_space).policy.protection;
    return view;
  }
  const Resource& resource = resources_[slot];
  ResourceView view = ViewShort(look.floors, resource, as_of);
  if (resource.queue != nullptr) {
    for (Slot waiter_slot = resource.queue->all.first;
         waiter_slot != kNoSlot && view.queue.size() < kWaitersShown;
         waiter_slot = waiters_[waiter_slot].in_queue.next) {
      view.queue.push_back(ViewWaiter(waiters_[waiter_slot], as_of));
    }
  }
  for (std::uint64_t position = resource.last_transition;
       history_.Has(position) && view.transitions.size() < kTransitionsShown;
       position = history_.At(position).previous) {
    const Transition& transition = history_.At(position);
    view.transitions.push_back(TransitionView{transition.index, transition.at, transition.cause,
                                              transition.token, history_.OwnerOf(transition),
                                              history_.ReasonOf(transition)});
  }
  return view;
}

// Resources without holder, delay or waiters are only remembered for their history; a list does not
// show them.
ListView Locks::Answer(const Look& look, const List& query) const {
  // With long names, a page ends early so that it stays within the 4 MiB that gRPC clients accept.
  constexpr std::size_t kNameBytesPerPage = std::size_t{512} << 10U;
  ListView view;
  std::size_t name_bytes = 0;
  const std::size_t page =
      query.page_size == 0 ? 100 : std::min<std::size_t>(query.page_size, kListPageMax);
  const std::string& start = std::max(query.prefix, query.after);
  std::size_t seen = 0;
  const ResourcesByName& names = names_.InUse();
  for (auto at = names.lower_bound(ResourceKeyView(look.name_space, start)); at != names.end();
       ++at) {
    const auto& [name_space, name] = at->first;
    if (name_space != look.name_space || name.compare(0, query.prefix.size(), query.prefix) != 0) {
      return view;
    }
    if (name == query.after) {
      continue;
    }
    // Bounds the work of one query; the page may be short, but never stops without `more`.
    if (view.items.size() == page || name_bytes >= kNameBytesPerPage ||
        ++seen > kEntriesExaminedMax) {
      view.more = true;
      view.last = std::prev(at)->first.second;
      return view;
    }
    ResourceView item = ViewShort(look.floors, resources_[at->second], look.as_of);
    if (item.state != ResourceState::kFree || item.queue_length > 0) {
      name_bytes += name.size();
      view.items.push_back(std::move(item));
    }
  }
  return view;
}

TokenView Locks::Answer(const Look& look, const CheckToken& query) const {
  if (query.token == 0 || query.token > last_token_) {
    return TokenView{TokenVerdict::kNeverIssued};
  }
  const Slot slot = Find(look.name_space, query.resource);
  const bool current = slot != kNoSlot && resources_[slot].held &&
                       resources_[slot].lease->token == query.token &&
                       !IsOver(look.floors, resources_[slot], look.as_of);
  return TokenView{current ? TokenVerdict::kCurrent : TokenVerdict::kOld};
}

LeaderView Locks::Answer(const Look& look, const Leader& query) const {
  LeaderView view;
  const Slot slot = Find(look.name_space, query.resource);
  if (slot == kNoSlot || !resources_[slot].held ||
      IsOver(look.floors, resources_[slot], look.as_of)) {
    return view;
  }
  const Resource& resource = resources_[slot];
  view.vacant = false;
  view.value = resource.lease->value;
  view.token = resource.lease->token;
  view.owner = resource.lease->owner;
  view.since = resource.lease->since;
  view.left = std::max(EndOf(look.floors, resource).at - look.as_of, Duration{});
  return view;
}

void Locks::AddPromises(Promises& promises) const {
  for (const auto& [name, id] : namespaces_.by_name()) {
    promises.AddTtl(id, LongestTtlIn(id));
  }
}

Duration Locks::TimeLeft(const Look& look, const Renew& command) const {
  const Slot slot = Find(look.name_space, command.resource);
  if (slot == kNoSlot || !resources_[slot].held || resources_[slot].lease->id != command.lease_id) {
    return Duration{};
  }
  return std::max(EndOf(look.floors, resources_[slot]).at - look.as_of, Duration{});
}

}  // namespace holdfast::core
