// Objects in chunks, addressed by small integers ("slots"), so that growing never moves or copies
// what is there: a table of a million entries must not stop the engine while it doubles. Slots are
// reused and differ between replicas, so nothing that is replicated may depend on them.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <vector>

#include "common/base/check.h"

namespace holdfast::core {

using Slot = std::uint32_t;
inline constexpr Slot kNoSlot = 0;

template <typename T>
class Slab {
 public:
  // A fresh, default-constructed object.
  Slot Add() {
    if (!free_.empty()) {
      const Slot slot = free_.back();
      free_.pop_back();
      return slot;
    }
    const Slot slot = ++used_;
    if (slot / kChunk >= chunks_.size()) {
      chunks_.push_back(std::make_unique<Chunk>());
    }
    return slot;
  }
  void Free(Slot slot) {
    std::destroy_at(&(*this)[slot]);
    std::construct_at(&(*this)[slot]);
    free_.push_back(slot);
  }
  // Used dozens of times for each command, but g++ stops inlining in a large translation unit.
  [[gnu::always_inline]] T& operator[](Slot slot) {
    return (*chunks_[slot / kChunk])[slot % kChunk];
  }
  [[gnu::always_inline]] const T& operator[](Slot slot) const {
    return (*chunks_[slot / kChunk])[slot % kChunk];
  }
  // Whether the slot may be read. It may have been freed, and then holds a default object.
  bool IsValid(Slot slot) const { return slot != kNoSlot && slot <= used_; }
  // Every slot is below this.
  std::size_t slot_limit() const { return std::size_t{used_} + 1; }
  std::size_t size() const { return used_ - free_.size(); }

 private:
  static constexpr Slot kChunk = 1024;
  using Chunk = std::array<T, kChunk>;
  std::vector<std::unique_ptr<Chunk>> chunks_;
  std::vector<Slot> free_;
  Slot used_ = 0;
};

// Ends of a doubly linked list of slots; the links are members of the objects.
struct SlotList {
  Slot first = kNoSlot;
  Slot last = kNoSlot;
  std::uint32_t size = 0;
  bool empty() const { return size == 0; }
};

struct SlotLink {
  Slot previous = kNoSlot;
  Slot next = kNoSlot;
};

// Whether the slot with this link is in the list. Only a damaged snapshot adds one twice.
inline bool IsLinked(const SlotList& list, const SlotLink& link, Slot slot) {
  return link.previous != kNoSlot || list.first == slot;
}

template <typename T, SlotLink T::*kLink>
void PushBack(Slab<T>& slab, SlotList& list, Slot slot) {
  SlotLink& link = slab[slot].*kLink;
  link = SlotLink{list.last, kNoSlot};
  if (list.last != kNoSlot) {
    (slab[list.last].*kLink).next = slot;
  } else {
    list.first = slot;
  }
  list.last = slot;
  ++list.size;
}

template <typename T, SlotLink T::*kLink>
void Unlink(Slab<T>& slab, SlotList& list, Slot slot) {
  HF_CHECK(list.size > 0, "unlink from an empty list");
  SlotLink& link = slab[slot].*kLink;
  if (link.previous != kNoSlot) {
    (slab[link.previous].*kLink).next = link.next;
  } else {
    list.first = link.next;
  }
  if (link.next != kNoSlot) {
    (slab[link.next].*kLink).previous = link.previous;
  } else {
    list.last = link.previous;
  }
  link = SlotLink{};
  --list.size;
}

}  // namespace holdfast::core
