// The latest changes of all Lease objects, from which watches are served. They are not part of a
// snapshot, and no command depends on them, so a node that has just loaded its state has none.
#pragma once

#include <cstdint>
#include <deque>

#include "service/core/kubernetes/messages.h"

namespace holdfast::core {

// Returns about how much memory the object takes, and how large it is in a reply.
std::size_t BytesOf(const LeaseObject& object);

class LeaseChanges {
 public:
  // The oldest changes are forgotten beyond this size, which is about 20,000 usual ones.
  static constexpr std::size_t kBytesMax = std::size_t{8} << 20U;

  // `position` must not be lower than that of an earlier change.
  void Add(std::uint64_t position, LeaseChange&& change);
  // Fills in everything but `lock_without_object`.
  LeaseChangesView Read(const ReadLeaseChanges& query) const;

  // The position of the latest change. A snapshot stores it for Restore.
  std::uint64_t last() const { return last_; }
  void Restore(std::uint64_t last) { last_ = complete_after_ = last; }

 private:
  struct Entry {
    std::uint64_t position = 0;
    LeaseChange change;
  };

  std::deque<Entry> entries_;
  std::size_t bytes_ = 0;
  std::uint64_t complete_after_ = 0;  // All changes after this position are in `entries_`.
  std::uint64_t last_ = 0;
};

}  // namespace holdfast::core
