// A naive model of one central pool or local limit, which judges the results that the real one has
// given. It shares no arithmetic with core::LimitMeter: each bucket stores what it has spent and
// when. C1 to C8 and D1 to D4 are the rules in docs/internals/protocols/quota-modes.md.
#pragma once

#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <string>

#include "common/base/time.h"
#include "service/core/central/limit_spec.h"

namespace holdfast::check {

// Returns the end of the window that contains `wall`, as a time since the Unix epoch.
std::chrono::seconds WindowEnd(const core::LimitSpec& spec, WallTime wall);
// Returns the length of the shortest window of a limit that has windows.
Duration ShortestWindow(const core::LimitSpec& spec);

// The sum of the lines that one request has for one bucket.
struct BucketRequest {
  std::string key;
  // The costs by action. An action that the request does not have is absent.
  std::map<core::TakeAction, MilliTokens> costs;

  bool Has(core::TakeAction action) const { return costs.contains(action); }
  MilliTokens Cost(core::TakeAction action) const { return Has(action) ? costs.at(action) : 0; }
};

class LimitModel {
 public:
  // All times are on the clock by which the limit refills.
  LimitModel(const core::LimitSpec& spec, Duration now) : spec_(spec), now_(now), changed_(now) {}

  const core::LimitSpec& spec() const { return spec_; }
  // Changes the limit. The buckets keep what they have spent.
  void SetSpec(const core::LimitSpec& spec, Duration now);
  // Moves to the time of a request.
  void Advance(Duration now, WallTime wall);

  // Returns whether some bucket is certain to have state.
  bool HasState() const;
  // The limit may have been deleted and created again, and may then have forgotten its window.
  void AllowRecreation() { earliest_window_ = std::chrono::seconds::min(); }

  // Returns the rule that `result` breaks, or an empty text, and applies the request if it was
  // carried out. `evictions` is the number of counted evictions that no result has shown yet. A
  // bucket that is full too early uses up one of them (L1).
  std::string Judge(const BucketRequest& request, const core::TakeResult& result,
                    std::uint64_t& evictions);

  // These judge the key limit of a central pool (C7). Call them after all buckets of a group.
  bool ExceedsKeyLimit() const;
  bool MayBeAtKeyLimit(std::uint64_t new_keys) const;

 private:
  // Billionths of a MilliToken.
  __extension__ using Amount = __int128;

  struct Bucket {
    Amount spent = 0;
    Duration as_of{};
    bool may_be_forgotten = false;  // Its window may have ended.
  };

  Amount Refill(Duration time) const;
  Amount SpentAt(const Bucket& bucket, Duration time) const;
  void AdvanceWindow();
  void AllowForgetting();
  std::optional<core::TakeVerdict> FindMistake(const BucketRequest& request) const;
  // These judge a result on the assumption that the bucket had spent `spent`, which they update.
  std::string JudgeDecision(const BucketRequest& request, const core::TakeResult& result,
                            Amount& spent) const;
  std::string JudgeReport(const core::TakeResult& result, Amount spent, Amount missing) const;

  core::LimitSpec spec_;
  std::map<std::string, Bucket> buckets_;
  Duration now_;
  Duration changed_;  // When a bucket last changed.
  WallTime wall_{};
  std::uint64_t most_keys_ = spec_.max_keys;  // The largest max_keys so far.
  // The counts belong to a window whose end lies between these two.
  std::chrono::seconds earliest_window_ = std::chrono::seconds::min();
  std::chrono::seconds latest_window_ = std::chrono::seconds::min();
  std::optional<Duration> behind_since_;  // Since when the clock has shown an earlier window.
};

}  // namespace holdfast::check
