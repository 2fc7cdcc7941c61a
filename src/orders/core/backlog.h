// Summarizes the unfinished work in the store, whichever service started it.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "orders/core/store_client.h"

namespace holdfast::orders {

// What one destination lacks, including the events that are not yet distributed.
struct DestinationBacklog {
  // An unconfigured destination collects events that this service cannot send. An unregistered one
  // is configured here, but has been dropped or replaced in the store.
  enum class State { kActive, kStopped, kUnconfigured, kUnregistered };

  std::string name = {};
  State state = State::kActive;
  std::int64_t unsent = 0;
  std::int64_t refused = 0;
  std::int64_t lag_ms = 0;
  static void Fields(auto& self, auto& io) {
    io("name", self.name)("state", self.state)("unsent", self.unsent)("refused", self.refused);
    io("lag_ms", self.lag_ms);
  }
};
constexpr auto NamesOf(DestinationBacklog::State /*any*/) {
  return std::array{"ACTIVE", "STOPPED", "UNCONFIGURED", "UNREGISTERED"};
}

// The counts stop at about 1,000, for each destination. A distributed event counts once for each
// destination that lacks it. The ages are exact.
struct Backlog {
  std::int64_t pending = 0;
  std::int64_t reconciling = 0;
  std::int64_t attention = 0;  // Operations and reservations that need manual review.
  std::int64_t oldest_ms = 0;  // The age of the oldest operation that has not ended.
  std::int64_t unsent = 0;     // Events that wait to be sent.
  std::int64_t refused = 0;    // Events that need manual review.
  std::int64_t lag_ms = 0;     // The age of the oldest event that is unsent and not refused.
  // Operations that a recovery has found pending. They count as `attention` too.
  std::int64_t restored = 0;
  std::vector<DestinationBacklog> destinations = {};
  static void Fields(auto& self, auto& io) {
    io("pending", self.pending)("reconciling", self.reconciling)("attention", self.attention);
    io("oldest_ms", self.oldest_ms)("unsent", self.unsent)("refused", self.refused);
    io("lag_ms", self.lag_ms).Maybe("restored", self.restored);
    io.Maybe("destinations", self.destinations);
  }
};

class BacklogReader {
 public:
  // A pending operation counts as reconciling from the age `reconcile_after`.
  // `configured` are the destinations of this service.
  BacklogReader(Duration reconcile_after, std::vector<std::string> configured, StoreClient& store,
                Environment& env)
      : reconcile_after_(reconcile_after),
        configured_(std::move(configured)),
        store_(store),
        env_(env) {}

  // Reads the backlog from the store's index. It retries for one second only.
  Task<Result<Backlog>> Read();

 private:
  Task<Status> AddDestinations(Backlog& backlog);

  const Duration reconcile_after_;
  const std::vector<std::string> configured_;
  StoreClient& store_;
  Environment& env_;
};

}  // namespace holdfast::orders
