// Decides which writes an HTTP service gets, and when. The service compares nothing, so writes of
// two tokens of one lock must never be at work together: a newer token waits until the older
// writes are over, is stored, and only then passes. No I/O, no clock.
#pragma once

#include <map>
#include <set>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "common/base/time.h"
#include "holdfast/fence.h"

namespace holdfast::fence {

using Tokens = std::unordered_map<std::string, std::uint64_t>;  // by lock

class Gate {
 public:
  using Ticket = std::uint64_t;
  struct Decisions {
    std::vector<Ticket> passed;  // Leave follows for each
    std::vector<Ticket> overtaken;
    std::vector<Fence> to_store;  // Stored follows for each
  };

  // Until `quiet_at`, writes that an earlier guard passed may be at work.
  Gate(Tokens stored, BootTime quiet_at) : stored_(std::move(stored)), inherited_until_(quiet_at) {}

  // Also one that only waits: else the older holder could keep it out for ever.
  std::uint64_t Highest(const std::string& lock) const;
  // For a fence that is not below Highest. True: it has passed, else a decision follows.
  bool Enter(Ticket ticket, const Fence& fence, BootTime now);
  // The service has answered, or can be at work until `quiet_at`.
  void Leave(const std::string& lock, BootTime quiet_at, BootTime now);
  // Of one that waits. Its token goes on, and is stored in its turn.
  void Withdraw(Ticket ticket, const std::string& lock) {
    std::erase(busy_.at(lock).waiting, ticket);
  }
  void Stored(const Fence& fence, BootTime now);
  void Advance(BootTime now);
  Decisions TakeDecisions() { return std::exchange(decisions_, {}); }

  // Since when a newer token waits for the writes under this lock; else the end of time.
  BootTime WantedSince(const std::string& lock) const;
  // When all writes that have left are over.
  BootTime quiet_at() const { return std::max(inherited_until_, quiet_at_); }
  std::size_t running() const { return running_; }
  std::size_t locks() const { return stored_.size(); }

 private:
  struct Busy {
    std::size_t running = 0;  // all with the stored token
    BootTime quiet_at{};
    std::uint64_t next = 0;  // the token of those who wait
    std::vector<Ticket> waiting;
    BootTime wanted_since = BootTime::max();
    bool storing = false;
  };
  using Locks = std::map<std::string, Busy>;

  void Review(Locks::iterator lock, BootTime now);

  Tokens stored_;
  Locks busy_;
  const BootTime inherited_until_;
  std::set<std::string> unburdened_;  // locks that the earlier guard did not know
  BootTime quiet_at_{};
  std::size_t running_ = 0;
  Decisions decisions_;
};

}  // namespace holdfast::fence
