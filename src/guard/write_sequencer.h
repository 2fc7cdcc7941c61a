// Decides when each write may be forwarded to the upstream service. The service does not compare
// tokens, so writes with two different tokens of one lock must never run at the same time. A write
// with a newer token therefore waits until the older writes have drained and its token is stored on
// disk. This is a state machine without I/O or a clock.
#pragma once

#include <map>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "common/base/time.h"
#include "holdfast/fence.h"

namespace holdfast::guard {

// Maps each lock name to its highest fencing token.
using Tokens = std::unordered_map<std::string, std::uint64_t>;

class WriteSequencer {
 public:
  using WriteId = std::uint64_t;
  // What the caller must do next.
  struct Decisions {
    // Forward these writes, and call FinishWrite for each.
    std::vector<WriteId> admitted;
    // Refuse these writes, because a still newer token arrived while they waited.
    std::vector<WriteId> superseded;
    // Store these tokens durably, and call OnStored for each.
    std::vector<Fence> to_store;
  };

  // Writes that the previous run of the guard forwarded may still be running until `drained_at`.
  WriteSequencer(Tokens stored, BootTime drained_at)
      : stored_(std::move(stored)), previous_run_drained_at_(drained_at) {}

  // Returns the highest token seen for the lock, or 0. A token that is still waiting counts too,
  // because otherwise the older holder could starve it.
  std::uint64_t HighestToken(const std::string& lock) const;
  // Submits a write whose token is not below HighestToken. Returns true if it may be forwarded at
  // once. Otherwise its id appears in a later TakeDecisions.
  bool Submit(WriteId id, const Fence& fence, BootTime now);
  // Ends a forwarded write. If the service did not respond, it may still be working on the write
  // until `drained_at`.
  void FinishWrite(const std::string& lock, BootTime drained_at, BootTime now);
  // Cancels a waiting write. Its token remains the highest, and is still stored.
  void Cancel(WriteId id, const std::string& lock);
  void OnStored(const Fence& fence, BootTime now);
  // Reevaluates all waiting writes. The caller must call this periodically.
  void Advance(BootTime now);
  Decisions TakeDecisions() { return std::exchange(decisions_, {}); }

  // Returns since when a newer token has been waiting for this lock, or BootTime::max() if none is.
  BootTime ContendedSince(const std::string& lock) const;
  // Returns the time by which all finished writes have certainly stopped running upstream.
  BootTime drained_at() const { return std::max(previous_run_drained_at_, drained_at_); }
  std::size_t running() const { return running_; }
  std::size_t locks() const { return stored_.size(); }

 private:
  struct LockState {
    std::size_t running = 0;  // All running writes have the stored token.
    BootTime drained_at{};
    std::uint64_t pending_token = 0;  // The waiting writes have this token.
    std::vector<WriteId> waiting;
    BootTime contended_since = BootTime::max();
    bool storing = false;
  };
  using Locks = std::map<std::string, LockState>;

  void Reevaluate(Locks::iterator lock, BootTime now);

  Tokens stored_;
  // This holds only the locks that have running, draining or waiting writes.
  Locks active_;
  const BootTime previous_run_drained_at_;
  // The previous run did not know these locks, so they need not wait for its writes.
  std::set<std::string> new_locks_;
  BootTime drained_at_{};
  std::size_t running_ = 0;
  Decisions decisions_;
};

}  // namespace holdfast::guard
