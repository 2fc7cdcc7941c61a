#include "service/core/locks/resources.h"

#include "common/base/check.h"
#include "service/core/hash.h"
#include "service/core/limits.h"

namespace holdfast::core {
namespace {

void PrefetchResource(const Resource& resource) {
  constexpr std::size_t kCacheLineBytes = 64;
  __builtin_prefetch(&resource);
  __builtin_prefetch(reinterpret_cast<const char*>(&resource) + kCacheLineBytes);
}

// A location is above 0 and has few bits, while positions rise without bound.
SlotIndex::Location LocationOf(std::uint64_t position) {
  return position % kTransitionsMax + 1;
}

bool IsEnd(const Transition& transition) {
  return transition.cause != Cause::kAcquired && transition.cause != Cause::kHandedOver;
}

}  // namespace

std::uint64_t HashOfLeaseId(const Id128& id) {
  return Hash64({reinterpret_cast<const char*>(id.data()), id.size()});
}

Slot Resources::Find(NamespaceId id, std::string_view name) const {
  return static_cast<Slot>(index_.Find(Hash64(name, id), [&](SlotIndex::Location location) {
    const Resource& resource = slab_[static_cast<Slot>(location)];
    return resource.name_space == id && resource.name == name;
  }));
}

Slot Resources::Add(NamespaceId id, const std::string& name) {
  if (slab_.size() >= kResourcesMax) {
    return kNoSlot;
  }
  const Slot slot = slab_.Add();
  Resource& resource = slab_[slot];
  resource.name = name;
  resource.name_space = id;
  resource.hash = Hash64(name, id);
  index_.Insert(resource.hash, slot);
  names_.Add(slot);
  namespaces_.Keep(id);
  return slot;
}

void Resources::ForgetIfIdle(Slot slot) {
  const Resource& resource = slab_[slot];
  // Most have a history: then the rest of the resource is not even fetched from memory.
  if (resource.transitions > 0 || resource.in_use()) {
    return;
  }
  const NamespaceId id = resource.name_space;
  index_.Erase(resource.hash, slot);
  names_.Remove(slot);
  slab_.Free(slot);
  namespaces_.Drop(id);
}

void Resources::AddTransition(const Context& context, const Lease& lease, Cause cause,
                              std::optional<std::uint32_t> shared_holders) {
  Resource& resource = slab_[lease.resource];
  HF_CHECK(resource.in_use(), "a resource is not forgotten while it gets a transition");
  if (history_.full()) {
    if (const Transition& first = history_.At(history_.first());
        IsEnd(first) && FindEnd(first.resource, first.lease_id) == history_.first()) {
      ends_.Erase(HashOfLeaseId(first.lease_id), LocationOf(history_.first()));
    }
    const Slot oldest = history_.DropOldest();
    --slab_[oldest].transitions;
    ForgetIfIdle(oldest);
  }
  Transition transition{.index = context.index,
                        .at = context.wall,
                        .token = lease.token,
                        .lease_id = lease.id,
                        .previous = resource.last_transition,
                        .resource = lease.resource,
                        .cause = cause};
  transition.SetSharedHolders(shared_holders);
  history_.Add(transition, lease.owner, lease.reason);
  resource.last_transition = history_.last();
  ++resource.transitions;
  if (shared_holders.has_value()) {
    IndexEnds(history_.last());
  }
}

// `position` is that of a shared hold's transition.
void Resources::IndexEnds(std::uint64_t position) {
  const Transition& transition = history_.At(position);
  if (!IsEnd(transition)) {
    position = transition.previous;
    if (!history_.Has(position) || history_.At(position).shared_holders().has_value()) {
      return;
    }
  }
  ends_.Insert(HashOfLeaseId(history_.At(position).lease_id), LocationOf(position));
}

std::uint64_t Resources::FindEnd(Slot resource, const Id128& lease_id) const {
  if (ends_.size() == 0) {
    return 0;
  }
  std::uint64_t position = 0;
  const bool is_found = 0 != ends_.Find(HashOfLeaseId(lease_id), [&](SlotIndex::Location location) {
    position = history_.first() +
               (location + kTransitionsMax - LocationOf(history_.first())) % kTransitionsMax;
    return history_.Has(position) && history_.At(position).lease_id == lease_id &&
           history_.At(position).resource == resource;
  });
  return is_found ? position : 0;
}

Cause Resources::HowItEnded(NamespaceId id, std::string_view name, const Id128& lease_id) const {
  const Slot slot = Find(id, name);
  if (slot == kNoSlot) {
    return Cause::kNeverHeld;
  }
  if (const std::uint64_t end = FindEnd(slot, lease_id); end != 0) {
    return history_.At(end).cause;
  }
  std::uint64_t position = slab_[slot].last_transition;
  for (std::size_t seen = 0; seen < kTransitionsSearched && history_.Has(position); ++seen) {
    const Transition& transition = history_.At(position);
    if (transition.lease_id == lease_id) {
      return transition.cause;
    }
    position = transition.previous;
  }
  return Cause::kNeverHeld;
}

std::vector<TransitionView> Resources::ViewTransitions(const Resource& resource) const {
  std::vector<TransitionView> views;
  for (std::uint64_t position = resource.last_transition;
       history_.Has(position) && views.size() < kTransitionsShown;
       position = history_.At(position).previous) {
    const Transition& transition = history_.At(position);
    views.push_back({transition.index, transition.at, transition.cause, transition.token,
                     history_.OwnerOf(transition), history_.ReasonOf(transition)});
    views.back().shared_holders = transition.shared_holders();
  }
  return views;
}

Event& Resources::Emit(Context& context, const Resource& resource, EventKind kind, Cause cause,
                       Slot tenant, const std::string& owner) const {
  Event& event = context.out.events.emplace_back();
  event.kind = kind;
  event.cause = cause;
  event.name_space = namespaces_.At(resource.name_space).name;
  event.resource = resource.name;
  event.principal = namespaces_.TenantAt(tenant).principal;
  event.owner = owner;
  return event;
}

void Resources::Prefetch(const std::vector<std::uint64_t>& hashes) const {
  for (const std::uint64_t hash : hashes) {
    index_.Prefetch(hash);
  }
  // In a full history, each new transition replaces the oldest, which changes that one's resource.
  std::uint64_t oldest = history_.first();
  for (const std::uint64_t hash : hashes) {
    index_.Find(hash, [this](SlotIndex::Location location) {
      PrefetchResource(slab_[static_cast<Slot>(location)]);
      return true;
    });
    if (history_.full() && history_.Has(oldest)) {
      PrefetchResource(slab_[history_.At(oldest++).resource]);
    }
  }
}

void Resources::LoadHistory(ArchiveReader& reader, const std::vector<Slot>& slots) {
  std::uint64_t first = 0;
  std::uint64_t count = 0;
  reader(first, count);
  history_.Restore(first);
  std::string owner;
  std::string reason;
  for (std::uint64_t i = 0; i < count && reader.ok(); ++i) {
    Transition transition;
    std::uint64_t ordinal = 0;
    std::uint8_t cause = 0;
    reader(transition.index, transition.at, cause, transition.token, transition.lease_id, owner,
           reason, ordinal, transition.previous);
    if (cause >= Transition::kStoredAsShared) {
      std::uint32_t holders = 0;
      reader(holders);
      transition.SetSharedHolders(holders);
    }
    transition.cause = static_cast<Cause>(cause % Transition::kStoredAsShared);
    if (!EnumInRange(transition.cause)) {
      return reader.Fail();
    }
    if (history_.full() || ordinal >= slots.size() || !History::Fits(owner, reason)) {
      return reader.Fail();
    }
    transition.resource = slots[ordinal];
    history_.Add(transition, owner, reason);
    if (transition.shared_holders().has_value()) {
      IndexEnds(history_.last());
    }
  }
}

std::string Resources::FindInconsistency(const std::vector<Slot>& all) const {
  std::size_t transitions = 0;
  for (const Slot slot : all) {
    transitions += slab_[slot].transitions;
  }
  if (transitions != history_.size() || all.size() != size() || index_.size() != size()) {
    return "transitions or resources are miscounted";
  }
  return names_.FindInconsistency();
}

}  // namespace holdfast::core
