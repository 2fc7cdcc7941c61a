// Stores the buckets of all local limits of an agent, and orders them for eviction in two ways: by
// the time at which they are full, and by their last use. A bucket takes about 87 bytes. No
// operation pauses to copy or rehash the table.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>

#include "common/base/time.h"
#include "service/core/central/key_digest.h"
#include "service/core/central/limit_meter.h"

namespace holdfast::agent {

class LocalBuckets {
 public:
  // Identifies a bucket until it is removed.
  using Index = std::uint32_t;
  static constexpr std::uint64_t kKeysMax = 1'000'000'000;

  struct State {
    core::FineTokens full_at = 0;  // See core/central/limit_meter.h.
    // Says what `full_at` refers to. For a window it is the generation of the limit. For a token
    // bucket it is the override in whole tokens, or 0 without one.
    std::uint32_t variant = 0;
  };

  // `seed` keys the hash function, so that nobody can choose keys that collide.
  explicit LocalBuckets(std::uint64_t seed);

  std::optional<Index> Find(std::uint32_t limit, const core::KeyDigest& key) const;
  // The bucket must be new. Only a bucket with `has_key` is counted in keys() and can be returned
  // by LeastRecentlyUsed(), so that a flood of keys cannot evict the only bucket of a plain limit.
  Index Insert(std::uint32_t limit, const core::KeyDigest& key, bool has_key, Timestamp full_time);
  void Remove(Index index);

  std::uint32_t limit(Index index) const { return slots_[index].limit; }
  State state(Index index) const { return {slots_[index].full_at, slots_[index].variant}; }
  void SetState(Index index, const State& state);
  void SetFullTime(Index index, Timestamp full_time);
  void MarkUsed(Index index);

  // Returns the bucket with the earliest full time, if that time has been reached.
  std::optional<Index> FirstFull(Timestamp now) const;
  // keys() must not be 0.
  Index LeastRecentlyUsed() const;

  std::size_t keys() const { return keys_; }
  // Every bucket has an index below slots(), but not every such index is occupied.
  std::size_t slots() const { return slots_.size(); }
  bool IsOccupied(Index index) const { return slots_[index].heap_position != kNone; }

 private:
  static constexpr Index kNone = ~Index{0};
  __extension__ using Multiplier = unsigned __int128;

  struct Slot {
    core::FineTokens full_at = 0;
    core::KeyDigest key{};
    std::uint32_t limit = 0;
    std::uint32_t variant = 0;
    std::uint32_t hash = 0;
    Index next = kNone;  // The next slot of the same chain, or of the free list.
    Index older = kNone;
    Index newer = kNone;
    Index heap_position = kNone;
    bool has_key = false;
  };
  struct HeapEntry {
    Timestamp full_time;
    Index index = kNone;
  };

  std::uint32_t Hash(std::uint32_t limit, const core::KeyDigest& key) const;
  std::size_t ChainOf(std::uint32_t hash) const;
  void SplitChain();
  void LinkAsNewest(Index index);
  void Unlink(Index index);
  void PlaceInHeap(std::size_t position, HeapEntry entry);

  std::array<Multiplier, 4> multipliers_{};
  // Deques grow without moving their elements.
  std::deque<Slot> slots_;
  Index first_free_ = kNone;
  // The first slot of each chain. The table uses linear hashing: it grows by one chain at a time.
  std::deque<Index> chains_{kNone};
  std::deque<HeapEntry> heap_;  // A min-heap of all buckets, with four children per entry.
  Index oldest_ = kNone;
  Index newest_ = kNone;
  std::size_t keys_ = 0;
};

}  // namespace holdfast::agent
