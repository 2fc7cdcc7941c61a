// The orders in which operators search the locks. They let a search stop after one page, where it
// would otherwise have to sort every lock while commands wait.
//
// The indexes are derived from the resources. They are not stored in snapshots, and no command
// reads them, so they need no feature level.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/btree_set.h"
#include "service/core/locks/resource.h"

namespace holdfast::core {

class LockIndexes {
 public:
  // The resources that have a queue.
  using Queues = absl::btree_map<QueueRank, Slot>;

  // Both arguments must outlive the indexes.
  LockIndexes(Slab<Resource>& resources, const Slab<Waiter>& waiters)
      : resources_(resources), waiters_(waiters) {}

  // Call this after a lease has begun and the resource has its value.
  void AddHeld(Slot slot);
  // Call this when a lease ends, before the resource loses its value.
  void RemoveHeld(Slot slot);
  // Call this after the value of a held resource has changed.
  void OnValueChanged(Slot slot);
  // Call this after a waiter has joined or left, before an empty queue is deleted.
  void OnQueueChanged(Slot slot);
  // Call this after the resource's lock-delay has begun or ended.
  void OnDelayChanged(Slot slot);
  // Fills the empty indexes after a snapshot has been loaded.
  void Build(const std::vector<Slot>& all);

  // The held resources, linked through Resource::by_age. Tokens only rise, so the list is in the
  // order of both the grants and their tokens.
  const SlotList& by_age() const { return by_age_; }
  const Queues& queues() const { return queues_; }
  // The held resources that have a value.
  const ResourcesByName& elections() const { return elections_; }

  // A resource is in use while it is held, waited for or in lock-delay. The others, which may be
  // far more, are only kept for their history. This count includes some resources twice.
  std::size_t in_use_at_most() const { return by_age_.size + queues_.size() + delayed_.size(); }
  // Returns each resource that is in use once, in no particular order.
  std::vector<Slot> ListInUse() const;

  // Returns the first difference from what the resources say, or an empty string. Slow.
  std::string FindInconsistency(const std::vector<Slot>& all) const;

 private:
  void RemoveElection(const Resource& resource);

  Slab<Resource>& resources_;
  const Slab<Waiter>& waiters_;
  SlotList by_age_;
  Queues queues_;
  absl::btree_set<Slot> delayed_;
  ResourcesByName elections_;
};

}  // namespace holdfast::core
