// Finds objects by key. An entry is one word with the object's location, such as its slot, and a
// part of its hash. Growing and erasing therefore touch no object, and a look-up usually touches
// one cache line and the object that it finds. Many small tables instead of one: growing one of
// them is short, and a table of a million entries must not stop the engine while it doubles.
//
// The tables use linear probing and grow by a quarter. Abseil's tables double, so they would need
// up to twice the memory for the largest index of the server.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "service/core/hash.h"

namespace holdfast::core {

class SlotIndex {
 public:
  // A location is above 0, and has at most this many bits.
  static constexpr unsigned kLocationBits = 38;
  using Location = std::uint64_t;

  class Filler;

  SlotIndex() = default;
  SlotIndex(const SlotIndex&) = delete;
  SlotIndex& operator=(const SlotIndex&) = delete;

  // Returns the location with this hash for which `matches(location)` is true, or 0.
  template <typename Matches>
  Location Find(std::uint64_t hash, const Matches& matches) const {
    const auto [shard, tag] = Split(hash);
    const Table& table = tables_[shard];
    if (table.used == 0) {
      return 0;
    }
    for (std::size_t at = table.HomeOf(tag); table.entries[at] != 0; at = table.After(at)) {
      const Entry entry = table.entries[at];
      if ((entry & ~kLocationMask) == tag && matches(entry & kLocationMask)) {
        return entry & kLocationMask;
      }
    }
    return 0;
  }
  // Starts to fetch the memory that the next use of this hash will need.
  void Prefetch(std::uint64_t hash) const;
  // The object's key and hash do not change while it is in the index.
  void Insert(std::uint64_t hash, Location location);
  void Erase(std::uint64_t hash, Location location);
  std::size_t size() const { return size_; }

 private:
  // The bits above the location are the entry's tag. 0 is an empty place.
  using Entry = std::uint64_t;
  static constexpr Entry kLocationMask = (Entry{1} << kLocationBits) - 1;
  static constexpr std::size_t kShards = 64;

  struct Table {
    std::vector<Entry> entries;
    std::size_t used = 0;

    std::size_t HomeOf(Entry entry) const {
      return (entry >> kLocationBits) * entries.size() >> (64 - kLocationBits);
    }
    std::size_t After(std::size_t at) const { return at + 1 == entries.size() ? 0 : at + 1; }
    void Place(Entry entry);
    void MakeRoomFor(std::size_t count);
  };
  struct Key {
    std::size_t shard;
    Entry tag;
  };

  // Clients choose the keys, and could choose some that crowd into one part of a table. The address
  // of the index differs between processes, and hides which those are. No result depends on it.
  Key Split(std::uint64_t hash) const {
    const std::uint64_t salted = Mix64(hash ^ reinterpret_cast<std::uintptr_t>(this));
    return {salted % kShards, salted & ~kLocationMask};
  }

  void InsertEntry(std::size_t shard, Entry entry);

  std::array<Table, kShards> tables_;
  std::size_t size_ = 0;
};

// Inserts many entries with few cache misses, by collecting those of each table. They may be
// missing from the index until the filler is destroyed.
class SlotIndex::Filler {
 public:
  // Makes room for about `expected` further entries.
  Filler(SlotIndex& index, std::size_t expected);
  ~Filler();
  Filler(const Filler&) = delete;
  Filler& operator=(const Filler&) = delete;

  void Insert(std::uint64_t hash, Location location);

 private:
  void Flush(std::size_t shard);

  SlotIndex& index_;
  std::array<std::vector<Entry>, kShards> collected_;
};

}  // namespace holdfast::core
