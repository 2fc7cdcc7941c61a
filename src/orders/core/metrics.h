// What one service has counted since it began.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <utility>

#include "common/base/histogram.h"
#include "orders/core/store_outcome.h"
#include "orders/core/store.h"
#include "orders/core/model.h"

namespace holdfast::orders {

// Why the store was asked.
enum class Cause {
  kBegin,
  kPlan,
  kCommit,
  kFail,
  kLookup,
  kSweep,
  kAudit,
  kRelay,
  kMark,
  kMirror,
  kBooks
};
constexpr auto NamesOf(Cause /*any*/) {
  return std::array{"begin", "plan",  "commit", "fail",   "lookup", "sweep",
                    "audit", "relay", "mark",   "mirror", "books"};
}

// Counts by key in bounded memory: a new key takes the place of the one that was quiet for longest.
class HotKeys {
 public:
  static constexpr std::size_t kKeysMax = 100;
  struct Tally {
    std::int64_t count = 0;
    std::int64_t last = 0;  // the total when it was counted
  };

  void Count(const std::string& key) {
    if (keys_.size() == kKeysMax && !keys_.contains(key)) {
      keys_.erase(std::min_element(keys_.begin(), keys_.end(), [](const auto& a, const auto& b) {
        return a.second.last < b.second.last;
      }));
    }
    Tally& tally = keys_[key];
    tally = {tally.count + 1, ++total_};
  }
  const std::map<std::string, Tally>& keys() const { return keys_; }

 private:
  std::map<std::string, Tally> keys_;
  std::int64_t total_ = 0;
};

inline constexpr std::array<double, 13> kRecoveryBounds{0.01, 0.05, 0.1, 0.5, 1,   2.5, 5,
                                                        10,   15,   30,  60,  600, 3600};

struct Meter {
  std::map<std::pair<Kind, State>, std::int64_t> ended;
  std::int64_t left_open = 0;  // callers who were not told an end
  std::int64_t token_replays = 0;
  std::int64_t guard_replays = 0;
  std::int64_t record_replays = 0;
  std::int64_t key_mismatches = 0;
  std::int64_t token_mismatches = 0;

  std::map<std::pair<Cause, Conclusion>, std::int64_t> answers;
  std::map<std::tuple<Cause, Table, Index, bool>, double> capacity;  // true: writes
  HotKeys conflicts;
  HotKeys throttles;

  std::map<std::string, std::int64_t> decisions;
  std::map<std::string, std::int64_t> events;  // by what became of a delivery
  std::optional<std::int64_t> drift;           // at the last check of the books
  WallTime checked{};

  Histogram latency;
  Histogram recovery{kRecoveryBounds};
  Histogram delivery{kRecoveryBounds};
};

}  // namespace holdfast::orders
