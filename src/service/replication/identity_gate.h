// Lets a leader refuse requests that were authenticated against outdated identities (I16). A
// standby can lose etcd and still reach the leader, and cannot tell by itself what it has missed.
#pragma once

#include <cstdint>
#include <deque>
#include <utility>

#include "common/base/time.h"

namespace holdfast::engine {

class IdentityGate {
 public:
  // Nodes have this long to learn of a change, so that one does not fail the requests in flight.
  static constexpr Duration kGrace = Millis(500);

  // A new leader does not know how old the changes up to `revision` are, so they get no grace.
  explicit IdentityGate(std::uint64_t revision) : required_(revision), newest_(revision) {}

  // Call this after each batch, before its responses are sent.
  void OnCommit(std::uint64_t revision, BootTime now) {
    EndGraces(now);
    if (std::exchange(newest_, revision) != revision) {
      in_grace_.emplace_back(revision, now + kGrace);
    }
  }

  // A request of this revision or a later one is always admitted.
  std::uint64_t newest() const { return newest_; }
  bool Admits(std::uint64_t revision, BootTime now) {
    EndGraces(now);
    return revision >= required_;
  }

 private:
  void EndGraces(BootTime now) {
    for (; !in_grace_.empty() && in_grace_.front().second <= now; in_grace_.pop_front()) {
      required_ = in_grace_.front().first;
    }
  }

  std::uint64_t required_;
  std::uint64_t newest_;
  std::deque<std::pair<std::uint64_t, BootTime>> in_grace_;  // Each has the end of its grace.
};

}  // namespace holdfast::engine
