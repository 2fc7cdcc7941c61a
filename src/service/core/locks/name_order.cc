#include "service/core/locks/name_order.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/base/planted.h"

namespace holdfast::core {

void NameOrder::Add(Slot slot) {
  std::vector<Slot>& slots = unsorted_[resources_[slot].name_space];
  slots.push_back(slot);
  resources_[slot].unsorted_at = static_cast<std::uint32_t>(slots.size());
}

void NameOrder::Remove(Slot slot) {
  Resource& resource = resources_[slot];
  if (resource.unsorted_at != 0) {
    RemoveUnsorted(resource);
    return;
  }
  const bool erased = sorted_.erase(KeyOf(slot)) == 1;
  HF_CHECK(erased, "a resource is sorted or unsorted");
}

void NameOrder::RemoveUnsorted(Resource& resource) {
  std::vector<Slot>& slots = unsorted_.at(resource.name_space);
  const Slot last = slots.back();
  slots[resource.unsorted_at - 1] = last;
  resources_[last].unsorted_at = resource.unsorted_at;
  slots.pop_back();
  resource.unsorted_at = 0;
  if (slots.empty()) {
    unsorted_.erase(resource.name_space);
  }
}

void NameOrder::OnInUse(Slot slot) {
  if (resources_[slot].unsorted_at == 0 || Planted(Bug::kHeldLockStaysUnsorted)) {
    return;
  }
  recent_.push_back(slot);
  if (recent_.size() > kRecentMax) {
    SortOldestRecent();
  }
}

void NameOrder::SortOldestRecent() {
  const Slot slot = recent_.front();
  recent_.pop_front();
  if (Resource& resource = resources_[slot]; resource.unsorted_at != 0 && resource.in_use()) {
    RemoveUnsorted(resource);
    sorted_.emplace(ResourceKey(KeyOf(slot)), slot);
  }
}

const ResourcesByName& NameOrder::InUse() {
  while (!recent_.empty()) {
    SortOldestRecent();
  }
  return sorted_;
}

const ResourcesByName& NameOrder::AllOf(NamespaceId id) {
  auto unsorted = unsorted_.extract(id);
  if (unsorted.empty()) {
    return sorted_;
  }
  auto next = sorted_.end();
  for (const Slot slot : InOrder(std::move(unsorted.mapped()))) {
    resources_[slot].unsorted_at = 0;
    next = std::next(sorted_.emplace_hint(next, ResourceKey(KeyOf(slot)), slot));
  }
  return sorted_;
}

std::vector<Slot> NameOrder::ListAll() const {
  std::vector<Slot> all;
  all.reserve(resources_.size());
  auto sorted = sorted_.begin();
  for (const auto& [id, slots] : unsorted_) {
    for (const Slot slot : InOrder(slots)) {
      for (; sorted != sorted_.end() && ResourceKeyView(sorted->first) < KeyOf(slot); ++sorted) {
        all.push_back(sorted->second);
      }
      all.push_back(slot);
    }
  }
  for (; sorted != sorted_.end(); ++sorted) {
    all.push_back(sorted->second);
  }
  return all;
}

std::vector<Slot> NameOrder::InOrder(std::vector<Slot> slots) const {
  // A merge sort needs fewer comparisons, each of which reads two resources.
  std::stable_sort(slots.begin(), slots.end(),
                   [this](Slot a, Slot b) { return KeyOf(a) < KeyOf(b); });
  return slots;
}

std::string NameOrder::FindInconsistency() const {
  std::size_t count = sorted_.size();
  for (const auto& [id, slots] : unsorted_) {
    for (std::size_t i = 0; i < slots.size(); ++i) {
      const Resource& resource = resources_[slots[i]];
      if (resource.name_space != id || resource.unsorted_at != i + 1 ||
          (resource.in_use() && std::ranges::find(recent_, slots[i]) == recent_.end())) {
        return resource.name + " is missing from the order of names";
      }
    }
    count += slots.size();
  }
  return count == resources_.size() ? "" : "the order of names has the wrong size";
}

}  // namespace holdfast::core
