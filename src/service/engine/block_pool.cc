#include "service/engine/block_pool.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "absl/hash/hash.h"

namespace holdfast::engine {

core::SharedBlock BlockPool::Share(core::SharedBlock block) {
  const std::size_t hash = absl::HashOf(*block);
  core::SharedBlock twin;
  {
    const std::lock_guard lock(mutex_);
    if (const auto [found, is_new] = by_hash_.try_emplace(hash, block); !is_new) {
      twin = found->second.lock();
      by_hash_.erase(found);
    }
    if (by_hash_.size() >= sweep_at_) {
      absl::erase_if(by_hash_, [](const auto& entry) { return entry.second.expired(); });
      sweep_at_ = std::max(kFirstSweepAt, 2 * by_hash_.size());
    }
  }
  return twin != nullptr && *twin == *block ? std::move(twin) : std::move(block);
}

core::BlockSharer BlockPool::sharer() {
  return std::bind_front(&BlockPool::Share, this);
}

std::size_t BlockPool::waiting() const {
  const std::lock_guard lock(mutex_);
  return by_hash_.size();
}

}  // namespace holdfast::engine
