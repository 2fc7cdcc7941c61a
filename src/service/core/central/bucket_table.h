// The buckets of one central pool that are not full, by key. limit_meter.h explains `full_at`.
//
// Buckets become full by the passing of time, and a sweep then removes them. A sweep walks through
// the table a few keys at a time, so that no batch takes long. An index by `full_at` would avoid
// the walk, but would double the memory of each key and the work of each take.
#pragma once

#include <cstddef>
#include <optional>
#include <utility>

#include "absl/container/btree_map.h"
#include "service/core/central/key_digest.h"
#include "service/core/central/limit_meter.h"

namespace holdfast::core {

class BucketTable {
 public:
  // A tree grows without the pause of a rehash, returns its memory as it shrinks, and has the same
  // order on every replica.
  using Buckets = absl::btree_map<KeyDigest, FineTokens>;

  std::size_t size() const { return buckets_.size(); }
  // Returns the key's `full_at`, or nothing if the key has no state.
  std::optional<FineTokens> Find(const KeyDigest& key) const;
  void Set(const KeyDigest& key, FineTokens full_at);
  void Erase(const KeyDigest& key) { buckets_.erase(key); }
  // Removes the key that comes first. Only a planted bug uses this.
  void EraseAny() { buckets_.erase(buckets_.begin()); }
  // Empties the table. The caller can free the result gradually.
  Buckets TakeAll() { return std::exchange(*this, {}).buckets_; }

  // No bucket is full before the counter reaches this value. It is valid between sweeps.
  FineTokens earliest_full_at() const { return earliest_full_at_; }
  bool is_sweeping() const { return sweep_from_.has_value(); }
  // Begins or continues a sweep, which removes the buckets that are full at `counter`. It visits at
  // most `keys_max` keys, and returns how many it has visited.
  std::size_t Sweep(FineTokens counter, std::size_t keys_max);

  void Save(Saver& saver) const;
  void Load(ArchiveReader& reader);
  bool IsConsistent() const;

 private:
  static constexpr FineTokens kNever = ~FineTokens{0};

  Buckets buckets_;
  FineTokens earliest_full_at_ = kNever;
  std::optional<KeyDigest> sweep_from_;  // The next key to visit, while a sweep is in progress.
};

}  // namespace holdfast::core
