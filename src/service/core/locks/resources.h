// The table of resources: their names, and the history of their leases. A resource exists while it
// is in use or has a transition in the history.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "service/core/context.h"
#include "service/core/locks/history.h"
#include "service/core/locks/name_order.h"
#include "service/core/locks/resource.h"
#include "service/core/slot_index.h"

namespace holdfast::core {

std::uint64_t HashOfLeaseId(const Id128& id);

class Resources {
 public:
  // `namespaces` must outlive the table.
  explicit Resources(Namespaces& namespaces) : namespaces_(namespaces) {}

  [[gnu::always_inline]] Resource& operator[](Slot slot) { return slab_[slot]; }
  [[gnu::always_inline]] const Resource& operator[](Slot slot) const { return slab_[slot]; }
  const Slab<Resource>& slab() const { return slab_; }
  std::size_t size() const { return slab_.size(); }
  const Policy& PolicyOf(const Resource& resource) const {
    return namespaces_.At(resource.name_space).policy;
  }

  // Returns kNoSlot if the name has no resource.
  Slot Find(NamespaceId id, std::string_view name) const;
  // The name must have no resource. Returns kNoSlot if the table is full. The caller puts the new
  // resource in use, or forgets it.
  Slot Add(NamespaceId id, const std::string& name);
  Slot FindOrAdd(NamespaceId id, const std::string& name) {
    const Slot known = Find(id, name);
    return known != kNoSlot ? known : Add(id, name);
  }
  // Frees the slot, unless the resource is in use or has a history.
  void ForgetIfIdle(Slot slot);
  // It is for lists and snapshots, which sort what they need. That changes nothing in the state.
  NameOrder& names() const { return names_; }

  // Records that a lease has begun or ended. Its resource must still be in use, because this may
  // drop the oldest transition, and forget the resource of that.
  // `shared_holders` is set for a shared hold, and says how many there are afterwards.
  void AddTransition(const Context& context, const Lease& lease, Cause cause,
                     std::optional<std::uint32_t> shared_holders);
  // Returns how a lease that is not current has ended, or kNeverHeld if that is not remembered.
  Cause HowItEnded(NamespaceId id, std::string_view name, const Id128& lease_id) const;
  // Returns the newest transitions of a resource, newest first.
  std::vector<TransitionView> ViewTransitions(const Resource& resource) const;
  const History& history() const { return history_; }

  // Appends an event about a lease or a waiter. The result is valid until the next event.
  Event& Emit(Context& context, const Resource& resource, EventKind kind, Cause cause, Slot tenant,
              const std::string& owner) const;

  // Starts to fetch the resources whose names have these hashes. No result depends on it.
  void Prefetch(const std::vector<std::uint64_t>& hashes) const;

  // `slots` has the resources in the order of the snapshot.
  void LoadHistory(ArchiveReader& reader, const std::vector<Slot>& slots);
  // `all` has every resource. It is slow.
  std::string FindInconsistency(const std::vector<Slot>& all) const;

 private:
  void IndexEnds(std::uint64_t position);
  // Returns the position of the end of this lease if it is in `ends_`, and otherwise 0.
  std::uint64_t FindEnd(Slot resource, const Id128& lease_id) const;

  Namespaces& namespaces_;
  Slab<Resource> slab_;
  SlotIndex index_;
  mutable NameOrder names_{slab_};
  History history_;
  // One batch can add more transitions to a shared lock than a search would walk through. This
  // therefore finds the end of each shared lease by its ID, and that of the lease before them.
  SlotIndex ends_;
};

}  // namespace holdfast::core
