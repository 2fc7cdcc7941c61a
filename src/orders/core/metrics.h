// The counters and histograms of one service since it started. orders/api/metrics.cc exports them.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <utility>

#include "common/base/check.h"
#include "common/base/histogram.h"
#include "orders/core/model.h"
#include "orders/core/store.h"
#include "orders/core/store_outcome.h"

namespace holdfast::orders {

// The purpose of a store request, as it appears in metrics, logs and audit rows.
enum class Cause {
  kBegin,        // Stores a new operation.
  kPlan,         // Reads what a plan needs.
  kCommit,       // Commits an operation.
  kFail,         // Fails an operation.
  kLookup,       // Reads a record for a caller, or to learn an outcome.
  kSweep,        // Looks for unfinished work.
  kAudit,        // Writes an audit row, or marks a record for manual review.
  kRelay,        // Reads an event to send it.
  kMark,         // Marks an event as sent or refused.
  kMirror,       // Applies an event to a mirror.
  kConsistency,  // Checks or repairs the tables.
  kSeal,         // Reads or changes the seal.
  kRetention,    // Removes old records.
};
constexpr auto NamesOf(Cause /*any*/) {
  return std::array{"begin", "plan", "commit", "fail",  "lookup", "sweep",    "audit",
                    "relay", "mark", "mirror", "books", "seal",   "retention"};
}

// Counts by key in bounded memory. When it is full, a new key evicts the least recently counted
// one.
class HotKeys {
 public:
  static constexpr std::size_t kKeysMax = 100;
  struct Counter {
    std::int64_t count = 0;
    std::int64_t last = 0;  // The total of all keys when this one was last counted.
  };

  void Count(const std::string& key) {
    if (keys_.size() == kKeysMax && !keys_.contains(key)) {
      keys_.erase(std::min_element(keys_.begin(), keys_.end(), [](const auto& a, const auto& b) {
        return a.second.last < b.second.last;
      }));
    }
    Counter& counter = keys_[key];
    counter = {counter.count + 1, ++total_};
    HF_CHECK(keys_.size() <= kKeysMax, "the number of hot keys is bounded");
  }
  const std::map<std::string, Counter>& keys() const { return keys_; }

 private:
  std::map<std::string, Counter> keys_;
  std::int64_t total_ = 0;
};

// The bucket bounds, in seconds, for durations that may include an outage.
inline constexpr std::array<double, 13> kRecoveryBounds{0.01, 0.05, 0.1, 0.5, 1,   2.5, 5,
                                                        10,   15,   30,  60,  600, 3600};

struct Metrics {
  // The operations that this service ended.
  std::map<std::pair<Kind, State>, std::int64_t> ended;
  std::int64_t unresolved_responses = 0;  // Responses that gave the caller no final state.
  // Duplicates, by what stopped them: the store's idempotency token, the guard condition, or the
  // lookup of the operation's record.
  std::int64_t token_replays = 0;
  std::int64_t guard_replays = 0;
  std::int64_t record_replays = 0;
  // Idempotency keys and tokens that were reused with different content.
  std::int64_t key_mismatches = 0;
  std::int64_t token_mismatches = 0;

  std::map<std::pair<Cause, StoreOutcome>, std::int64_t> responses;
  std::map<std::tuple<Cause, Table, Index, bool>, double> capacity;  // The flag is true for writes.
  HotKeys conflicts;
  HotKeys throttles;

  std::map<std::string, std::int64_t> decisions;  // Audited decisions, by action.
  std::map<std::string, std::int64_t> events;     // Deliveries, by result.
  // The attempts to deliver an event, by destination and by Delivery::Code.
  std::map<std::string, std::array<std::int64_t, 3>> deliveries;
  // The units by which stock and ledger differed at the last consistency check.
  std::optional<std::int64_t> drift;
  WallTime checked{};  // The time of that check.

  Histogram latency;                    // From a caller's request to its response.
  Histogram recovery{kRecoveryBounds};  // The lifetime of operations that needed recovery.
  Histogram delivery{kRecoveryBounds};  // From a commit to its event's acknowledgement.
};

}  // namespace holdfast::orders
