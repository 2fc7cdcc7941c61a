// Keeps a hash table, a list in order of use and a heap over one array of slots.
#include "agent/limiter/local_buckets.h"

#include <algorithm>
#include <bit>
#include <random>
#include <utility>

#include "common/base/check.h"

namespace holdfast::agent {
namespace {

constexpr std::size_t kHeapChildren = 4;

}  // namespace

LocalBuckets::LocalBuckets(std::uint64_t seed) {
  static_assert(sizeof(Slot) == 64);
  std::mt19937_64 random(seed);
  for (Multiplier& multiplier : multipliers_) {
    multiplier = Multiplier{random()} << 64U;
    multiplier |= random();
  }
}

// Multiply-shift hashing is strongly universal: any two different keys collide with the same
// probability as under a random function. The finalizer keeps that property, and breaks up the
// regular patterns of consecutive keys.
std::uint32_t LocalBuckets::Hash(std::uint32_t limit, const core::KeyDigest& key) const {
  const Multiplier sum = multipliers_[0] + multipliers_[1] * limit + multipliers_[2] * key.first +
                         multipliers_[3] * key.second;
  const auto high = static_cast<std::uint64_t>(sum >> 64U);
  return static_cast<std::uint32_t>((high ^ (high >> 32U)) * 0x9E3779B97F4A7C15ULL >> 32U);
}

std::size_t LocalBuckets::ChainOf(std::uint32_t hash) const {
  const std::size_t half = std::bit_floor(chains_.size());
  const std::size_t chain = hash & (2 * half - 1);
  return chain < chains_.size() ? chain : chain - half;
}

void LocalBuckets::SplitChain() {
  const std::size_t split = chains_.size() - std::bit_floor(chains_.size());
  chains_.push_back(kNone);
  for (Index index = std::exchange(chains_[split], kNone); index != kNone;) {
    Slot& slot = slots_[index];
    index = std::exchange(slot.next, std::exchange(chains_[ChainOf(slot.hash)], index));
  }
}

std::optional<LocalBuckets::Index> LocalBuckets::Find(std::uint32_t limit,
                                                      const core::KeyDigest& key) const {
  for (Index index = chains_[ChainOf(Hash(limit, key))]; index != kNone;) {
    const Slot& slot = slots_[index];
    if (slot.limit == limit && slot.key == key) {
      return index;
    }
    index = slot.next;
  }
  return std::nullopt;
}

LocalBuckets::Index LocalBuckets::Insert(std::uint32_t limit, const core::KeyDigest& key,
                                         bool has_key, Timestamp full_time) {
  if (first_free_ == kNone) {
    HF_CHECK(slots_.size() < kNone, "there are too many local buckets");
    first_free_ = static_cast<Index>(slots_.size());
    slots_.emplace_back();
    SplitChain();
  }
  const Index index = first_free_;
  Slot& slot = slots_[index];
  first_free_ = slot.next;
  slot = Slot{.key = key, .limit = limit, .hash = Hash(limit, key), .has_key = has_key};
  slot.next = std::exchange(chains_[ChainOf(slot.hash)], index);
  if (has_key) {
    LinkAsNewest(index);
    ++keys_;
  }
  heap_.emplace_back();
  PlaceInHeap(heap_.size() - 1, {full_time, index});
  return index;
}

void LocalBuckets::Remove(Index index) {
  HF_CHECK(IsOccupied(index), "a local bucket is removed twice");
  Slot& slot = slots_[index];
  Index* link = &chains_[ChainOf(slot.hash)];
  while (*link != index) {
    link = &slots_[*link].next;
  }
  *link = slot.next;
  if (slot.has_key) {
    Unlink(index);
    --keys_;
  }
  const HeapEntry last = heap_.back();
  heap_.pop_back();
  if (last.index != index) {
    PlaceInHeap(slot.heap_position, last);
  }
  slot.heap_position = kNone;
  slot.next = std::exchange(first_free_, index);
}

void LocalBuckets::SetState(Index index, const State& state) {
  Slot& slot = slots_[index];
  slot.full_at = state.full_at;
  slot.variant = state.variant;
}

void LocalBuckets::SetFullTime(Index index, Timestamp full_time) {
  PlaceInHeap(slots_[index].heap_position, {full_time, index});
}

void LocalBuckets::MarkUsed(Index index) {
  if (index != newest_ && slots_[index].has_key) {
    Unlink(index);
    LinkAsNewest(index);
  }
}

std::optional<LocalBuckets::Index> LocalBuckets::FirstFull(Timestamp now) const {
  return !heap_.empty() && heap_.front().full_time <= now ? std::optional(heap_.front().index)
                                                          : std::nullopt;
}

LocalBuckets::Index LocalBuckets::LeastRecentlyUsed() const {
  HF_CHECK(oldest_ != kNone, "no local bucket has a key");
  return oldest_;
}

void LocalBuckets::LinkAsNewest(Index index) {
  Slot& slot = slots_[index];
  slot.older = newest_;
  slot.newer = kNone;
  (newest_ == kNone ? oldest_ : slots_[newest_].newer) = index;
  newest_ = index;
}

void LocalBuckets::Unlink(Index index) {
  const Slot& slot = slots_[index];
  (slot.older == kNone ? oldest_ : slots_[slot.older].newer) = slot.newer;
  (slot.newer == kNone ? newest_ : slots_[slot.newer].older) = slot.older;
}

// Overwrites the entry at `position`, and then moves the new one up or down to its place.
void LocalBuckets::PlaceInHeap(std::size_t position, HeapEntry entry) {
  const auto put = [this](std::size_t at, const HeapEntry& value) {
    heap_[at] = value;
    slots_[value.index].heap_position = static_cast<Index>(at);
  };
  while (position > 0) {
    const std::size_t parent = (position - 1) / kHeapChildren;
    if (heap_[parent].full_time <= entry.full_time) {
      break;
    }
    put(std::exchange(position, parent), heap_[parent]);
  }
  const std::size_t size = heap_.size();
  for (std::size_t first = position * kHeapChildren + 1; first < size;
       first = position * kHeapChildren + 1) {
    std::size_t earliest = first;
    HeapEntry child = heap_[first];
    for (std::size_t i = first + 1; i < std::min(first + kHeapChildren, size); ++i) {
      if (const HeapEntry& other = heap_[i]; other.full_time < child.full_time) {
        earliest = i;
        child = other;
      }
    }
    if (entry.full_time <= child.full_time) {
      break;
    }
    put(std::exchange(position, earliest), child);
  }
  put(position, entry);
}

}  // namespace holdfast::agent
