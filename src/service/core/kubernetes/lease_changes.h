// Numbers the changes of all Lease objects, and keeps the latest ones for watches. Only the last
// number is part of a snapshot, and no command depends on the changes themselves, so a node that
// has just loaded its state has none.
#pragma once

#include <cstdint>
#include <deque>

#include "service/core/kubernetes/messages.h"

namespace holdfast::core {

// Returns about how much memory the object takes, and how large it is in a reply.
std::size_t BytesOf(const LeaseObject& object);

// A version consists of the number of a change, and above it the epoch of the object's domain, if
// it has one. So the versions of a domain keep rising when it moves to another region's log.
class LeaseChanges {
 public:
  // The oldest changes are forgotten beyond this size, which is about 20,000 usual ones.
  static constexpr std::size_t kBytesMax = std::size_t{8} << 20U;

  // Gives the change its version, and returns that.
  std::uint64_t Add(std::uint64_t epoch, LeaseChange&& change);
  // Returns the version that includes all changes so far.
  std::uint64_t Version(std::uint64_t epoch) const;
  // Fills in everything but `lock_without_object`. `epoch` is that of the query's namespace.
  LeaseChangesView Read(const ReadLeaseChanges& query, std::uint64_t epoch) const;

  // These save and restore the number of the last change.
  std::uint64_t last() const { return last_; }
  void Restore(std::uint64_t last);
  // Skips the numbers that a lost log may have used, so that watches from them expire.
  void SkipLostChanges();

 private:
  std::deque<LeaseChange> changes_;
  std::size_t bytes_ = 0;
  std::uint64_t last_ = 2;  // The version 0 has other meanings in the API.
};

}  // namespace holdfast::core
