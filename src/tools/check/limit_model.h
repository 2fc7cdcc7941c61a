// A naive model of the buckets that share one limit and one clock, which judges the results that
// the real ones have given. It shares no arithmetic with core::LimitMeter: each bucket stores what
// it has spent and when. R1 to R13 and D1 to D4 are the rules in
// docs/internals/protocols/quota-modes.md.
#pragma once

#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/base/time.h"
#include "service/core/central/messages.h"
#include "tools/check/window_model.h"

namespace holdfast::check {

// The sum of the lines that one request has for one bucket.
struct BucketRequest {
  std::string key;
  // The costs by action. An action that the request does not have is absent.
  std::map<core::TakeAction, MilliTokens> costs;
  // The refunds that name a window, by its first second. They are not part of `costs`.
  std::map<std::int64_t, MilliTokens> named_refunds{};
  std::optional<MilliTokens> limit{};  // The override that applies (R11).
  Duration wait{};
  // How far away the limit's latest turn is (D1).
  Duration last_turn_after{};
  // The other values that this can have, if the limit may have been removed and created again.
  std::vector<Duration> other_last_turns{};

  bool Has(core::TakeAction action) const { return costs.contains(action); }
  MilliTokens Cost(core::TakeAction action) const { return Has(action) ? costs.at(action) : 0; }
};

// The rules that depend on the feature level.
struct UsageRules {
  bool counts_overage = false;
  bool keeps_previous = false;
  bool has_periods = false;   // R15, and the rule for downgrades in R3.
  bool exempts_turns = true;  // D1.
};

class LimitModel {
 public:
  // All times are on the clock by which the limit refills.
  LimitModel(const core::LimitSpec& spec, Duration now) : spec_(spec), now_(now), changed_(now) {}

  // Returns a model that judges only the amounts of one request, for a key that has used `used`
  // in a period that `may_have_ended`.
  static LimitModel OfPeriod(const core::LimitSpec& spec, const std::string& key, MilliTokens used,
                             bool may_have_ended);

  const core::LimitSpec& spec() const { return spec_; }
  // Changes the limit. The buckets keep what they have spent, except after a downgrade.
  void SetSpec(const core::LimitSpec& spec, Duration now);
  void SetUsageRules(UsageRules rules, Duration now);
  // Moves to the time of a request.
  void Advance(Duration now, WallTime wall);

  // These follow a key that gets a plan, changes its first day, or loses its plan (R10). Call
  // Advance() first, on both models.
  LimitModel Extract(const std::string& key);
  void SetStartDay(std::uint32_t start_day);
  void Merge(const LimitModel& planned);

  // Returns whether some bucket is certain to have state.
  bool HasState() const;
  // Returns whether a listing is certain to have a count for `key`.
  bool HasUsage(const std::string& key) const;
  // The limit may have been deleted and created again, and may then have forgotten its window.
  void AllowRecreation() { earliest_window_ = kNoWindow; }

  // Returns whether the bucket may be unable to pay any earlier than `turn_after` (R13).
  bool MayNeedTurn(const BucketRequest& request, Duration turn_after) const;
  // Returns the rule that `result` breaks, or an empty text, and applies the request if it was
  // carried out. `evictions` is the number of counted evictions that no result has shown yet. A
  // bucket that is full too early uses up one of them (L1).
  std::string Judge(BucketRequest request, const core::TakeResult& result,
                    std::uint64_t& evictions);
  // Returns the rule that the answer to a query breaks, or an empty text.
  std::string JudgeUsage(const std::string& key, const core::KeyUsage& usage) const;

  // These judge the key limit of a central pool (R7). Call them after all buckets of a group.
  bool ExceedsKeyLimit() const;
  bool MayBeAtKeyLimit(std::uint64_t new_keys) const;

 private:
  // Billionths of a MilliToken.
  __extension__ using Amount = __int128;

  static constexpr std::int64_t kNoWindow = std::numeric_limits<std::int64_t>::min();

  struct Bucket {
    Amount spent = 0;
    Duration as_of{};
    bool may_be_forgotten = false;  // Its window may have ended.
    bool had_plan = false;          // It has come in past the key limit.
  };

  Amount Refill(Duration time) const;
  bool IsTimeFor(Duration time, Amount amount) const;
  Amount SpentAt(const Bucket& bucket, Duration time) const;
  Bucket BucketOf(const std::string& key) const;
  bool IsCertainlySpent(const Bucket& bucket) const;
  bool IsRecent(const Bucket& bucket) const;

  bool HasWindows() const { return spec_.window != core::WindowKind::kNone; }
  bool KnowsWindow() const { return earliest_window_ == latest_window_ && !behind_since_; }
  core::WindowSpan SpanAt(WallTime wall) const { return WindowAt(spec_, start_day_, wall); }
  core::WindowSpan SpanBefore(const core::WindowSpan& span) const;
  core::WindowSpan PreviousSpan(const core::WindowSpan& current) const {
    return former_previous_.value_or(SpanBefore(current));
  }
  void AdvanceWindow();
  void EndWindow(const core::WindowSpan& next);
  void AllowForgetting();

  MilliTokens CapacityFor(const BucketRequest& request) const;
  // Returns the most that a bucket can have paid and owe together.
  Amount MostOwed(const BucketRequest& request) const;
  Amount Owed(const BucketRequest& request, Amount spent) const;
  bool Waits(const BucketRequest& request) const;
  bool IsCounted(const core::TakeResult& result) const;
  std::optional<core::TakeVerdict> FindMistake(const BucketRequest& request) const;
  void ApplyNamedRefunds(BucketRequest& request, const core::TakeResult& result);
  // These judge a result on the assumption that the bucket had spent `spent`, which they update.
  std::string JudgeWithEachLastTurn(const BucketRequest& request, const core::TakeResult& result,
                                    Amount& spent) const;
  std::string JudgeDecision(const BucketRequest& request, const core::TakeResult& result,
                            Amount& spent) const;
  std::string JudgePayment(const BucketRequest& request, const core::TakeResult& result,
                           Amount& spent) const;
  std::string JudgeAmounts(const BucketRequest& request, const core::TakeResult& result,
                           Amount spent) const;
  // `missing` is what a refused request lacks, or 0 if it has no retry time.
  std::string JudgeTimes(const core::TakeResult& result, Amount spent, Amount missing) const;

  core::LimitSpec spec_;
  UsageRules rules_;
  bool is_plan_ = false;
  bool is_period_ = false;
  std::uint32_t start_day_ = 0;
  std::map<std::string, Bucket> buckets_;
  PreviousWindowModel previous_;
  // The dates of the previous window, if the first day has changed since it ended.
  std::optional<core::WindowSpan> former_previous_;
  std::optional<MilliTokens> last_limit_;  // The limit at the last request, if that is certain.
  Duration now_;
  Duration changed_;  // When a bucket last changed.
  WallTime wall_{};
  std::uint64_t most_keys_ = spec_.max_keys;  // The largest max_keys so far.
  // The counts belong to a window whose end lies between these two seconds.
  std::int64_t earliest_window_ = kNoWindow;
  std::int64_t latest_window_ = kNoWindow;
  std::optional<Duration> behind_since_;  // Since when the clock has shown an earlier window.
};

}  // namespace holdfast::check
