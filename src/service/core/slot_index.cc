#include "service/core/slot_index.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"

namespace holdfast::core {

void SlotIndex::Table::Place(Entry entry) {
  std::size_t at = HomeOf(entry);
  while (entries[at] != 0) {
    at = After(at);
  }
  entries[at] = entry;
}

// A table is at most four fifths full. A small one is at most half full, because its memory does
// not matter and the look-ups are then shorter.
void SlotIndex::Table::MakeRoomFor(std::size_t count) {
  constexpr std::size_t kSmall = 4096;
  const std::size_t needed = count + std::max(count / 4, std::min(count, kSmall));
  if (needed <= entries.size()) {
    return;
  }
  const std::size_t size = std::max(needed, entries.size() + entries.size() / 4 + 8);
  for (const Entry entry : std::exchange(entries, std::vector<Entry>(size))) {
    if (entry != 0) {
      Place(entry);
    }
  }
}

void SlotIndex::Prefetch(std::uint64_t hash) const {
  const auto [shard, tag] = Split(hash);
  __builtin_prefetch(tables_[shard].entries.data() + tables_[shard].HomeOf(tag));
}

void SlotIndex::Insert(std::uint64_t hash, Location location) {
  HF_CHECK(location > 0 && location <= kLocationMask, "a location fits into an entry");
  const auto [shard, tag] = Split(hash);
  InsertEntry(shard, tag | location);
}

void SlotIndex::InsertEntry(std::size_t shard, Entry entry) {
  Table& table = tables_[shard];
  table.MakeRoomFor(++table.used);
  table.Place(entry);
  ++size_;
}

void SlotIndex::Erase(std::uint64_t hash, Location location) {
  const auto [shard, tag] = Split(hash);
  Table& table = tables_[shard];
  HF_CHECK(table.used > 0, "only what is in the index is erased");
  std::size_t gap = table.HomeOf(tag);
  for (; table.entries[gap] != (tag | location); gap = table.After(gap)) {
    HF_CHECK(table.entries[gap] != 0, "only what is in the index is erased");
  }
  // A look-up stops at an empty place, so each later entry whose way leads over the gap moves
  // there.
  for (std::size_t at = table.After(gap); table.entries[at] != 0; at = table.After(at)) {
    const std::size_t home = table.HomeOf(table.entries[at]);
    // The subtractions wrap around, which keeps the order of places along the ring.
    if (at - home >= at - gap) {
      table.entries[std::exchange(gap, at)] = table.entries[at];
    }
  }
  table.entries[gap] = 0;
  --table.used;
  --size_;
}

SlotIndex::Filler::Filler(SlotIndex& index, std::size_t expected) : index_(index) {
  // The entries do not spread quite evenly over the tables, and the log that is replayed next
  // should not make them all grow again.
  const std::size_t each = expected / kShards + expected / kShards / 8;
  for (Table& table : index_.tables_) {
    table.MakeRoomFor(table.used + each);
  }
}

SlotIndex::Filler::~Filler() {
  for (std::size_t shard = 0; shard < kShards; ++shard) {
    Flush(shard);
  }
}

void SlotIndex::Filler::Insert(std::uint64_t hash, Location location) {
  constexpr std::size_t kCollectedMax = 4096;
  HF_CHECK(location > 0 && location <= kLocationMask, "a location fits into an entry");
  const auto [shard, tag] = index_.Split(hash);
  collected_[shard].push_back(tag | location);
  if (collected_[shard].size() == kCollectedMax) {
    Flush(shard);
  }
}

void SlotIndex::Filler::Flush(std::size_t shard) {
  constexpr std::size_t kPrefetchAhead = 16;
  std::vector<Entry>& collected = collected_[shard];
  Table& table = index_.tables_[shard];
  table.used += collected.size();
  index_.size_ += collected.size();
  table.MakeRoomFor(table.used);
  for (std::size_t i = 0; i < collected.size(); ++i) {
    if (i + kPrefetchAhead < collected.size()) {
      __builtin_prefetch(&table.entries[table.HomeOf(collected[i + kPrefetchAhead])]);
    }
    table.Place(collected[i]);
  }
  collected.clear();
}

}  // namespace holdfast::core
