// Limits the lookups of unknown pool names that an agent sends to the service. It has no I/O and no
// clock, and is not thread-safe.
//
// A flood of new names can fill the queue. The flood rarely repeats a name, but the callers of a
// real pool do. A name that was turned away therefore gets priority when it is requested again.
#pragma once

#include <cstddef>
#include <deque>
#include <optional>
#include <string>

#include "absl/container/flat_hash_set.h"
#include "agent/limiter/expiring_map.h"

namespace holdfast::agent {

class LookupQueue {
 public:
  static constexpr std::size_t kInFlightMax = 16;
  static constexpr std::size_t kQueuedMax = 512;  // For each of the two priorities.

  // Returns whether a lookup of the name is now queued or in flight.
  bool Request(const std::string& name, BootTime now);
  // Returns the next name to look up, if another lookup may start.
  std::optional<std::string> Next(BootTime now);
  // Ends a lookup. `has_responded` is false if the service could not be reached.
  void OnDone(const std::string& name, bool has_responded, BootTime now);

  // Returns since when the service has responded to no lookup, or `now` if it has missed none.
  BootTime SilentSince(BootTime now) const;

 private:
  static constexpr std::size_t kTurnedAwayMax = 32'768;

  std::deque<std::string> ordinary_;
  std::deque<std::string> repeated_;
  absl::flat_hash_set<std::string> pending_;  // The names that are queued or in flight.
  ExpiringMap<bool> turned_away_{kTurnedAwayMax};
  std::size_t in_flight_ = 0;
  std::optional<BootTime> silent_since_;
  BootTime last_done_at_{};
};

}  // namespace holdfast::agent
