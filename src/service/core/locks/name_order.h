// The resources in the order of their namespaces and names.
//
// Many services give each lock a new name and hold it for milliseconds. To insert such a resource
// into a large tree, and to remove it when its history ends, would take several times as long as to
// grant and release it. A resource is therefore sorted only when somebody needs it in order.
#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <string>
#include <vector>

#include "service/core/locks/resource.h"

namespace holdfast::core {

class NameOrder {
 public:
  // `resources` must outlive the order.
  explicit NameOrder(Slab<Resource>& resources) : resources_(resources) {}

  // Call this after a resource has got its name.
  void Add(Slot slot);
  // Call this before a resource is freed.
  void Remove(Slot slot);
  // Call this when a resource comes into use, which happens only when a lease begins or is loaded.
  void OnInUse(Slot slot);

  // Returns every resource that is in use, and some idle ones. Which of those it has depends on
  // earlier queries, so no command may depend on them. It sorts at most kRecentMax resources.
  const ResourcesByName& InUse();
  // Returns every resource of this namespace, among others. It may have to sort as many as the
  // namespace has transitions in the history.
  const ResourcesByName& AllOf(NamespaceId id);

  // Returns the slots of all resources in order. Unlike AllOf, it keeps nothing for the next call,
  // so it costs no memory and no work when the resources are forgotten.
  std::vector<Slot> ListAll() const;

  // It is slow.
  std::string FindInconsistency() const;

 private:
  static constexpr std::size_t kRecentMax = 1024;

  std::vector<Slot> InOrder(std::vector<Slot> slots) const;
  ResourceKeyView KeyOf(Slot slot) const {
    return {resources_[slot].name_space, resources_[slot].name};
  }
  void SortOldestRecent();
  void RemoveUnsorted(Resource& resource);

  Slab<Resource>& resources_;
  ResourcesByName sorted_;
  // Resource::unsorted_at is the position in its namespace's list, plus 1. No list is empty.
  std::map<NamespaceId, std::vector<Slot>> unsorted_;
  // Each unsorted resource that is in use is among these. The others may have been freed since.
  std::deque<Slot> recent_;
};

}  // namespace holdfast::core
