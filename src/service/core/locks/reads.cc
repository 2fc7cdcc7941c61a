// Answers to queries about locks.
#include <algorithm>

#include "service/core/limits.h"
#include "service/core/locks/locks.h"
#include "service/core/recovery/promises.h"

namespace holdfast::core {
namespace {

// Unlike Holds::View, this says why a lease is being revoked.
HolderView ViewWithReason(const Holds& holds, const EpochFloors& floors, const Lease& lease,
                          Timestamp as_of) {
  HolderView view = holds.View(floors, lease, as_of);
  if (lease.revoking) {
    view.metadata.push_back({kBreakReasonKey, lease.reason});
  }
  return view;
}

}  // namespace

ResourceView Locks::ViewShort(const EpochFloors& floors, const Resource& resource,
                              Timestamp as_of) const {
  ResourceView view;
  view.resource = resource.name;
  view.guarantee = resources_.PolicyOf(resource).protection;
  view.queue_length = resource.queue_length();
  std::optional<Timestamp> delayed_until = Holds::DelayedUntil(resource);
  if (resource.shared != nullptr) {
    view.sharing = resource.shared->View();
  }
  if (resource.held()) {
    const Lease& lease = holds_[Holds::Oldest(resource)];
    // A shared hold is shown until a batch ends it, because there may be too many to examine.
    if (resource.shared != nullptr || !holds_.IsOver(floors, lease, as_of)) {
      view.state = ResourceState::kTaken;
      view.holder = std::make_unique<HolderView>(ViewWithReason(holds_, floors, lease, as_of));
      view.value = lease.value;
      return view;
    }
    // Its end has not been processed yet, but nobody would be granted the lock either.
    delayed_until = holds_.DelayAfter(lease, holds_.EndOf(floors, lease), as_of);
  }
  if (delayed_until.has_value() && !(*delayed_until < as_of)) {
    view.state = ResourceState::kDelayed;
    view.delay_left = *delayed_until - as_of;
  }
  return view;
}

ResourceView Locks::Answer(const Look& look, const Describe& query) const {
  const Slot slot = resources_.Find(look.name_space, query.resource);
  if (slot == kNoSlot) {
    ResourceView view;
    view.resource = query.resource;
    view.guarantee = namespaces_.At(look.name_space).policy.protection;
    return view;
  }
  const Resource& resource = resources_[slot];
  ResourceView view = ViewShort(look.floors, resource, look.as_of);
  for (Slot waiter = resource.queue == nullptr ? kNoSlot : resource.queue->all.first;
       waiter != kNoSlot && view.queue.size() < kWaitersShown;
       waiter = queues_[waiter].in_queue.next) {
    view.queue.push_back(queues_.View(queues_[waiter], look.as_of));
  }
  view.transitions = resources_.ViewTransitions(resource);
  if (resource.shared != nullptr) {
    view.holders = ViewHolders(look, resource, 0, kHoldersShown).holders;
  }
  return view;
}

HoldersView Locks::Answer(const Look& look, const ListHolders& query) const {
  const Slot slot = resources_.Find(look.name_space, query.resource);
  if (slot == kNoSlot ||
      (resources_[slot].shared == nullptr && FindExclusive(look, query.resource) == nullptr)) {
    return {};
  }
  return ViewHolders(look, resources_[slot], query.after, PageSizeOf(query.page_size));
}

HoldersView Locks::ViewHolders(const Look& look, const Resource& resource, Token after,
                               std::size_t count) const {
  HoldersView view;
  std::size_t bytes = 0;
  holds_.ForEachOf(resource, after, [&](Slot slot) {
    view.more = view.holders.size() == count || bytes >= kTextBytesPerPage;
    if (!view.more) {
      view.holders.push_back(ViewWithReason(holds_, look.floors, holds_[slot], look.as_of));
      for (const MetadataEntry& entry : view.holders.back().metadata) {
        bytes += entry.key.size() + entry.value.size();
      }
    }
    return !view.more;
  });
  return view;
}

// Resources without holder, delay or waiters are only remembered for their history; a list does not
// show them.
ListView Locks::Answer(const Look& look, const List& query) const {
  ListView view;
  std::size_t name_bytes = 0;
  const std::size_t page = PageSizeOf(query.page_size);
  const std::string& start = std::max(query.prefix, query.after);
  std::size_t seen = 0;
  const ResourcesByName& names = resources_.names().InUse();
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
    if (view.items.size() == page || name_bytes >= kTextBytesPerPage ||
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
  const Slot slot = resources_.Find(look.name_space, query.resource);
  const Slot lease = slot == kNoSlot ? kNoSlot : holds_.FindByToken(resources_[slot], query.token);
  const bool current = lease != kNoSlot && !holds_.IsOver(look.floors, holds_[lease], look.as_of);
  return TokenView{current ? TokenVerdict::kCurrent : TokenVerdict::kOld};
}

const Lease* Locks::FindExclusive(const Look& look, const std::string& name) const {
  const Slot slot = resources_.Find(look.name_space, name);
  if (slot == kNoSlot || resources_[slot].lease == kNoSlot) {
    return nullptr;
  }
  const Lease& lease = holds_[resources_[slot].lease];
  return holds_.IsOver(look.floors, lease, look.as_of) ? nullptr : &lease;
}

LeaderView Locks::Answer(const Look& look, const Leader& query) const {
  const Lease* lease = FindExclusive(look, query.resource);
  if (lease == nullptr) {
    return {};
  }
  return {.vacant = false,
          .value = lease->value,
          .token = lease->token,
          .owner = lease->owner,
          .since = lease->since,
          .left = std::max(holds_.EndOf(look.floors, *lease).at - look.as_of, Duration{})};
}

void Locks::AddPromises(Promises& promises) const {
  for (const auto& [name, id] : namespaces_.by_name()) {
    promises.AddTtl(id, LongestTtlIn(id));
  }
}

Duration Locks::TimeLeft(const Look& look, const Renew& command) const {
  const Slot slot = resources_.Find(look.name_space, command.resource);
  const Slot lease = slot == kNoSlot ? kNoSlot : holds_.Find(slot, command.lease_id);
  if (lease == kNoSlot) {
    return {};
  }
  const Duration left =
      std::max(holds_.EndOf(look.floors, holds_[lease]).at - look.as_of, Duration{});
  // A lock on a session is renewed only to confirm it. Its client counts no keepalive for it until
  // then, and may have thousands of them to confirm.
  return holds_[lease].session == kNoSlot ? left : std::min(left, Seconds(5));
}

}  // namespace holdfast::core
