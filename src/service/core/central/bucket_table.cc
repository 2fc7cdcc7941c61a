// Stores, sweeps and saves the buckets of a central pool.
#include "service/core/central/bucket_table.h"

#include <algorithm>

namespace holdfast::core {

template <typename A>
void Archive(A& a, KeyDigest& key) {
  a(key.first, key.second);
}

std::optional<FineTokens> BucketTable::Find(const KeyDigest& key) const {
  const auto found = buckets_.find(key);
  return found == buckets_.end() ? std::nullopt : std::optional(found->second);
}

void BucketTable::Set(const KeyDigest& key, FineTokens full_at) {
  buckets_.insert_or_assign(key, full_at);
  earliest_full_at_ = std::min(earliest_full_at_, full_at);
}

std::size_t BucketTable::Sweep(FineTokens counter, std::size_t keys_max) {
  if (!is_sweeping()) {
    earliest_full_at_ = kNever;  // The sweep computes it again.
  }
  std::size_t visited = 0;
  auto at = buckets_.lower_bound(sweep_from_.value_or(KeyDigest{}));
  for (; at != buckets_.end() && visited < keys_max; ++visited) {
    if (at->second <= counter) {
      at = buckets_.erase(at);
    } else {
      earliest_full_at_ = std::min(earliest_full_at_, at->second);
      ++at;
    }
  }
  sweep_from_ = at == buckets_.end() ? std::nullopt : std::optional(at->first);
  return visited;
}

void BucketTable::Save(Saver& saver) const {
  SaveFineTokens(saver, earliest_full_at_);
  saver(sweep_from_, static_cast<std::uint64_t>(buckets_.size()));
  for (const auto& [key, full_at] : buckets_) {
    saver(key);
    SaveFineTokens(saver, full_at);
  }
}

void BucketTable::Load(ArchiveReader& reader) {
  earliest_full_at_ = LoadFineTokens(reader);
  std::uint64_t count = 0;
  reader(sweep_from_, count);
  for (std::uint64_t i = 0; i < count && reader.ok(); ++i) {
    KeyDigest key;
    reader(key);
    buckets_.emplace_hint(buckets_.end(), key, LoadFineTokens(reader));
  }
}

bool BucketTable::IsConsistent() const {
  return std::all_of(buckets_.begin(), buckets_.end(), [this](const auto& bucket) {
    const bool is_visited = !is_sweeping() || bucket.first < *sweep_from_;
    return !is_visited || bucket.second >= earliest_full_at_;
  });
}

}  // namespace holdfast::core
