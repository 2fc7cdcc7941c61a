// Lets the engine's state and its shadow copy keep each immutable block in memory only once.
//
// Both copies still compute every block themselves, and a block is shared only if all its bytes are
// equal. A fault in one copy's replay therefore cannot spread to the other.
#pragma once

#include <cstddef>
#include <memory>
#include <mutex>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "service/core/block_sharer.h"

namespace holdfast::engine {

// It is thread-safe, and keeps no block alive.
class BlockPool {
 public:
  // Returns an equal block that was passed in before and still exists, or else `block`. Each block
  // is handed out only once, because there are only two copies.
  core::SharedBlock Share(core::SharedBlock block);
  // The pool must outlive every use of the function.
  core::BlockSharer sharer();

  // Returns the number of blocks that are waiting for their twin, including some that are gone.
  std::size_t waiting() const;

 private:
  static constexpr std::size_t kFirstSweepAt = 1024;

  mutable std::mutex mutex_;
  absl::flat_hash_map<std::size_t, std::weak_ptr<const std::string>> by_hash_;
  std::size_t sweep_at_ = kFirstSweepAt;  // At this size, the blocks that are gone are removed.
};

}  // namespace holdfast::engine
