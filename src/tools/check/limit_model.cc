// Follows the buckets of one limit, and compares each result with them.
#include "tools/check/limit_model.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace holdfast::check {
namespace {

using core::TakeAction;
using core::TakeVerdict;
using Report = PreviousWindowModel::Report;

constexpr std::int64_t kPerMilliToken = 1'000'000'000;
// The model and the real limit round each refill differently. They may differ by this much.
constexpr std::int64_t kRoundingError = kPerMilliToken / 1000;
constexpr Duration kClockBelievedAfter = Seconds(60);
// A full bucket may count against the key limit for this long, until a sweep removes it.
constexpr Duration kSweptWithin = Seconds(10);
// Longer times are not reported exactly.
constexpr Duration kExactTimeMax = std::chrono::years(50);

__extension__ __int128 AmountOf(MilliTokens tokens) {
  return static_cast<__int128>(tokens) * kPerMilliToken;
}

MilliTokens NeededBy(const BucketRequest& request) {
  return std::max(request.Cost(TakeAction::kTake), request.Cost(TakeAction::kCheck));
}

}  // namespace

LimitModel::Amount LimitModel::Refill(Duration time) const {
  return HasWindows() ? 0 : Amount{spec_.tokens} * time.count() / spec_.period;
}

// A limit of 0 never refills, so no time is true for it.
bool LimitModel::IsTimeFor(Duration time, Amount amount) const {
  return spec_.tokens == 0 || time >= kExactTimeMax ||
         (Refill(time) >= amount - kRoundingError &&
          Refill(time - Duration(1)) <= amount + kRoundingError);
}

LimitModel::Amount LimitModel::SpentAt(const Bucket& bucket, Duration time) const {
  return std::max<Amount>(0, bucket.spent - Refill(time - bucket.as_of));
}

LimitModel::Bucket LimitModel::BucketOf(const std::string& key) const {
  const auto found = buckets_.find(key);
  return found == buckets_.end() ? Bucket{} : found->second;
}

bool LimitModel::IsCertainlySpent(const Bucket& bucket) const {
  return !bucket.may_be_forgotten && SpentAt(bucket, now_) > kRoundingError;
}

bool LimitModel::IsRecent(const Bucket& bucket) const {
  const Duration then = now_ - kSweptWithin;
  return bucket.as_of >= then || SpentAt(bucket, then) > 0;
}

LimitModel LimitModel::OfPeriod(const core::LimitSpec& spec, const std::string& key,
                                MilliTokens used, bool may_have_ended) {
  LimitModel model(spec, {});
  model.rules_.counts_overage = true;
  model.is_period_ = true;
  model.buckets_[key] = {.spent = AmountOf(used), .may_be_forgotten = may_have_ended};
  return model;
}

void LimitModel::SetSpec(const core::LimitSpec& spec, Duration now) {
  const bool is_no_smaller =
      spec_.burst > 0 && spec.burst >= spec_.burst &&
      Amount{spec.tokens} * spec_.period >= Amount{spec_.tokens} * spec.period;
  const bool is_downgrade = rules_.has_periods && spec.burst > 0 && !is_no_smaller;
  for (auto& [key, bucket] : buckets_) {
    bucket.spent = SpentAt(bucket, now);
    bucket.spent = is_downgrade ? std::min(bucket.spent, AmountOf(spec.burst)) : bucket.spent;
    bucket.as_of = now;
  }
  spec_ = spec;
  most_keys_ = std::max(most_keys_, spec.max_keys);
}

void LimitModel::SetUsageRules(UsageRules rules, Duration now) {
  // Until now, the counts of an idle pool were dropped for good.
  if (rules.keeps_previous && !rules_.keeps_previous && HasWindows() &&
      now - changed_ >= ShortestWindow(spec_)) {
    AllowForgetting();
  }
  rules_ = rules;
}

void LimitModel::Advance(Duration now, WallTime wall) {
  now_ = now;
  wall_ = wall;
  if (HasWindows()) {
    AdvanceWindow();
  }
  if (rules_.keeps_previous) {
    last_limit_ = spec_.Capacity();
  }
}

core::WindowSpan LimitModel::SpanBefore(const core::WindowSpan& span) const {
  return SpanAt(WallTime(Seconds(span.start - 1)));
}

void LimitModel::AllowForgetting() {
  for (auto& [key, bucket] : buckets_) {
    bucket.may_be_forgotten = true;
    previous_ = {Report::kUnknown, {}};
  }
}

void LimitModel::EndWindow(const core::WindowSpan& next) {
  const bool follows = next.start == latest_window_;
  bool is_certain = earliest_window_ == latest_window_;
  std::map<std::string, PreviousWindowModel::Count> counts;
  for (const auto& [key, bucket] : std::exchange(buckets_, {})) {
    is_certain = is_certain && !bucket.may_be_forgotten;
    if (follows && bucket.spent > 0) {
      counts[key] = {static_cast<MilliTokens>(bucket.spent / kPerMilliToken), last_limit_};
    }
  }
  // A pool without counts may have dropped them before it began to keep the previous window.
  const bool is_required =
      follows && rules_.keeps_previous && (last_limit_.has_value() || !counts.empty());
  const Report report = is_required ? Report::kRequired : Report::kOptional;
  previous_ = {is_certain ? report : Report::kUnknown, std::move(counts)};
  former_previous_.reset();
  earliest_window_ = latest_window_ = next.end;
}

void LimitModel::AdvanceWindow() {
  const core::WindowSpan span = SpanAt(wall_);
  const std::int64_t shown = span.end;
  if (shown > latest_window_) {
    EndWindow(span);
  }
  // Counts that are a whole window old may be dropped, whatever the clock shows. Those of the
  // previous window last for one more.
  const Duration idle = is_plan_ ? Duration{} : now_ - changed_;
  if (idle >= 2 * ShortestWindow(spec_)) {
    previous_.AllowForgetting();
  }
  if (shown > earliest_window_ || idle >= ShortestWindow(spec_)) {
    AllowForgetting();
  }
  if (shown > earliest_window_) {
    previous_ = {Report::kUnknown, {}};
    earliest_window_ = shown;
  }
  if (shown == latest_window_) {
    behind_since_.reset();
    return;
  }
  behind_since_ = behind_since_.value_or(now_);
  const Duration overdue = now_ - *behind_since_ - kClockBelievedAfter;
  if (overdue < Duration{}) {
    return;
  }
  // The counts pass to the window in which the waiting time has ended.
  const bool is_still_open = SpanAt(wall_ - overdue).end == shown;
  if (!is_still_open) {
    AllowForgetting();
  }
  const bool is_adopted = earliest_window_ == latest_window_;
  previous_ = {is_adopted && is_still_open ? Report::kForbidden : Report::kUnknown, {}};
  former_previous_.reset();
  if (is_adopted) {
    latest_window_ = shown;
    behind_since_.reset();
  }
  earliest_window_ = shown;
}

LimitModel LimitModel::Extract(const std::string& key) {
  LimitModel planned = *this;
  planned.is_plan_ = true;
  planned.buckets_.clear();
  planned.buckets_.insert(buckets_.extract(key));
  planned.previous_ = previous_.Extract(key);
  return planned;
}

void LimitModel::SetStartDay(std::uint32_t start_day) {
  last_limit_ = spec_.Capacity();
  if (start_day_ == start_day) {
    return;
  }
  former_previous_ = PreviousSpan(SpanAt(WallTime(Seconds(latest_window_ - 1))));
  start_day_ = start_day;
  earliest_window_ = latest_window_ = SpanAt(wall_).end;
  behind_since_.reset();
}

void LimitModel::Merge(const LimitModel& planned) {
  for (auto [key, bucket] : planned.buckets_) {
    bucket.spent = planned.SpentAt(bucket, now_);
    bucket.as_of = now_;
    bucket.had_plan = true;
    buckets_[key] = bucket;
    changed_ = IsCertainlySpent(bucket) ? now_ : changed_;
  }
  previous_.Merge(planned.previous_);
}

bool LimitModel::HasState() const {
  return std::any_of(buckets_.begin(), buckets_.end(),
                     [this](const auto& entry) { return IsCertainlySpent(entry.second); });
}

bool LimitModel::HasUsage(const std::string& key) const {
  return IsCertainlySpent(BucketOf(key)) || (rules_.keeps_previous && previous_.HasCount(key));
}

bool LimitModel::ExceedsKeyLimit() const {
  return buckets_.size() > most_keys_ &&
         static_cast<std::uint64_t>(
             std::count_if(buckets_.begin(), buckets_.end(), [this](const auto& entry) {
               return !entry.second.had_plan && IsCertainlySpent(entry.second);
             })) > most_keys_;
}

bool LimitModel::MayBeAtKeyLimit(std::uint64_t new_keys) const {
  const auto recent = std::count_if(buckets_.begin(), buckets_.end(),
                                    [this](const auto& entry) { return IsRecent(entry.second); });
  return !is_plan_ && static_cast<std::uint64_t>(recent) + new_keys >= spec_.max_keys;
}

MilliTokens LimitModel::CapacityFor(const BucketRequest& request) const {
  return request.limit.value_or(spec_.Capacity());
}

LimitModel::Amount LimitModel::MostOwed(const BucketRequest& request) const {
  return AmountOf(CapacityFor(request) + spec_.max_debt.value_or(CapacityFor(request)));
}

LimitModel::Amount LimitModel::Owed(const BucketRequest& request, Amount spent) const {
  return HasWindows() && rules_.counts_overage ? std::min(spent, MostOwed(request)) : spent;
}

bool LimitModel::Waits(const BucketRequest& request) const {
  return request.wait > Duration{} && !HasWindows() && !spec_.shadow;
}

bool LimitModel::IsCounted(const core::TakeResult& result) const {
  const bool does_not_fit =
      result.verdict == TakeVerdict::kEmpty || result.verdict == TakeVerdict::kAboveLimit;
  return result.admitted && (result.verdict == TakeVerdict::kOk ||
                             (does_not_fit && HasWindows() && rules_.counts_overage));
}

bool LimitModel::MayNeedTurn(const BucketRequest& request, Duration turn_after) const {
  const Amount missing = SpentAt(BucketOf(request.key), now_) + AmountOf(NeededBy(request)) -
                         AmountOf(spec_.Capacity());
  return Waits(request) && Refill(turn_after - Duration(1)) <= missing + kRoundingError;
}

std::optional<TakeVerdict> LimitModel::FindMistake(const BucketRequest& request) const {
  if (request.key.empty() == spec_.per_key) {
    return spec_.per_key ? TakeVerdict::kKeyMissing : TakeVerdict::kKeyUnexpected;
  }
  if (!spec_.allow_refund && (request.Has(TakeAction::kRefund) || request.Has(TakeAction::kReset) ||
                              !request.named_refunds.empty())) {
    return TakeVerdict::kRefundForbidden;
  }
  if (const MilliTokens most = is_period_ ? spec_.tokens : CapacityFor(request);
      most > 0 && NeededBy(request) > most) {
    return TakeVerdict::kAboveLimit;
  }
  return std::nullopt;
}

// While the clock is behind, only the result tells which window is the current one.
void LimitModel::ApplyNamedRefunds(BucketRequest& request, const core::TakeResult& result) {
  for (const auto& [start, cost] : request.named_refunds) {
    const core::WindowSpan& current = result.window;
    if (HasWindows() && start != current.start && start == PreviousSpan(current).start) {
      previous_.Refund(request.key, IsCounted(result) ? cost : 0);
    } else if (!HasWindows() || (SpanBefore(current).start < start && start < current.end)) {
      // A window that begins in between overlaps the current one.
      request.costs[TakeAction::kRefund] += cost;
    }
  }
}

std::string LimitModel::Judge(BucketRequest request, const core::TakeResult& result,
                              std::uint64_t& evictions) {
  if (result.verdict == TakeVerdict::kWaitForbidden) {
    return {};  // It concerns the whole group, which LimitSetModel judges.
  }
  std::optional<TakeVerdict> mistake = FindMistake(request);
  // A window in shadow mode counts even such a cost, for which it needs room.
  if (mistake == TakeVerdict::kAboveLimit && result.verdict == TakeVerdict::kKeyLimit &&
      spec_.shadow && rules_.counts_overage) {
    mistake.reset();
  }
  if (mistake == TakeVerdict::kRefundForbidden && result.verdict != mistake) {
    return "D4: a refund or reset is accepted without allow_refund";
  }
  if (mistake.has_value() ? result.verdict != mistake
                          : result.verdict >= TakeVerdict::kAboveLimit) {
    return std::string("R1: the verdict ") + TakeVerdictName(result.verdict) +
           " does not fit the request";
  }
  if (result.verdict > TakeVerdict::kAboveLimit) {
    return {};
  }
  ApplyNamedRefunds(request, result);
  const Bucket before = BucketOf(request.key);
  const Amount spent_before = SpentAt(before, now_);
  Amount spent = spent_before;
  if (std::string broken = JudgeWithEachLastTurn(request, result, spent); !broken.empty()) {
    spent = 0;
    if ((!before.may_be_forgotten && evictions == 0) ||
        !JudgeWithEachLastTurn(request, result, spent).empty()) {
      return broken;
    }
    evictions -= before.may_be_forgotten ? 0 : 1;
  }
  if (spent != spent_before) {
    // A request that has spent nothing does not keep the counts of an idle window alive.
    changed_ = IsCounted(result) && spent > 0 ? now_ : changed_;
    buckets_[request.key] = {spent, now_, false, before.had_plan && IsRecent(before)};
  }
  return {};
}

// A result is rounded, so the amount that a charge has left cannot be derived from it.
std::string LimitModel::JudgeWithEachLastTurn(const BucketRequest& request,
                                              const core::TakeResult& result, Amount& spent) const {
  const Amount spent_before = spent;
  std::string broken = JudgeDecision(request, result, spent);
  const auto fits = [&](Duration last_turn_after) {
    BucketRequest other = request;
    other.last_turn_after = last_turn_after;
    spent = spent_before;
    return JudgeDecision(other, result, spent).empty();
  };
  return broken.empty() || std::ranges::any_of(request.other_last_turns, fits) ? "" : broken;
}

std::string LimitModel::JudgeDecision(const BucketRequest& request, const core::TakeResult& result,
                                      Amount& spent) const {
  const Amount refunded =
      request.Has(TakeAction::kReset)
          ? 0
          : std::max<Amount>(0, spent - AmountOf(request.Cost(TakeAction::kRefund)));
  const bool needs_tokens = request.Has(TakeAction::kTake) || request.Has(TakeAction::kCheck);
  const Amount missing_now =
      Owed(request, refunded) + AmountOf(NeededBy(request)) - AmountOf(CapacityFor(request));
  const Amount missing = missing_now - (Waits(request) ? Refill(request.wait) : 0);
  if (result.verdict == TakeVerdict::kOk && needs_tokens && missing > kRoundingError) {
    return HasWindows() ? "R4: a window admits more than its limit"
                        : "R3: a bucket admits more than it holds";
  }
  if (result.verdict == TakeVerdict::kEmpty &&
      (!needs_tokens || missing <= (HasWindows() ? 0 : -kRoundingError))) {
    return "R5: a request is refused although its bucket has the tokens";
  }
  if (result.verdict == TakeVerdict::kKeyLimit && spent > kRoundingError) {
    return "R7: the key limit refuses a key that has state";
  }
  if (IsCounted(result)) {
    if (Waits(request) && missing_now - Refill(result.turn_after) > kRoundingError) {
      return "R13: a turn comes before its bucket can pay";
    }
    spent = refunded;
    if (std::string broken = JudgePayment(request, result, spent); !broken.empty()) {
      return broken;
    }
  }
  if (std::string broken = JudgeAmounts(request, result, spent); !broken.empty()) {
    return broken;
  }
  // The retry time of a request that also returns tokens is not specified.
  const bool can_retry = result.verdict == TakeVerdict::kEmpty && !request.Has(TakeAction::kRefund);
  return JudgeTimes(result, spent, can_retry ? missing : 0);
}

std::string LimitModel::JudgePayment(const BucketRequest& request, const core::TakeResult& result,
                                     Amount& spent) const {
  // A bucket that would be full before the turn loses the refills in between.
  if (Waits(request) && request.Cost(TakeAction::kTake) > 0) {
    spent = std::max(spent, Refill(result.turn_after));
  }
  const Amount taken = spent + AmountOf(request.Cost(TakeAction::kTake));
  const Amount charged = taken + AmountOf(request.Cost(TakeAction::kCharge));
  const Amount reserved =
      std::clamp<Amount>(taken - AmountOf(CapacityFor(request)), 0,
                         rules_.exempts_turns ? Refill(request.last_turn_after) : 0);
  const Amount kept = std::min(charged, std::max(MostOwed(request) + reserved, taken));
  spent = HasWindows() && rules_.counts_overage ? charged : kept;
  const Amount error = AmountOf(result.capped) - (charged - kept);
  const bool is_wrong = error < -kRoundingError || error >= kPerMilliToken + kRoundingError;
  return is_wrong && result.verdict == TakeVerdict::kOk ? "D1: a charge is not capped at max_debt"
                                                        : "";
}

std::string LimitModel::JudgeAmounts(const BucketRequest& request, const core::TakeResult& result,
                                     Amount spent) const {
  // The remaining tokens are rounded down. A debt and the usage are rounded up.
  const Amount owed = Owed(request, spent);
  const Amount reported = AmountOf(CapacityFor(request) + result.debt) - AmountOf(result.remaining);
  if (reported < owed - kRoundingError) {
    if (result.turn_after > Duration{} && Waits(request)) {
      return "R13: a bucket has not paid as of the turn";
    }
    return HasWindows() ? "R4: a window has forgotten what was spent in it"
                        : "R3: a bucket has gained tokens that it has not earned";
  }
  if (reported >= owed + kPerMilliToken + kRoundingError) {
    return result.admitted ? "R1: a bucket has lost more than the admitted requests cost"
                           : "R1: a refused request has taken tokens";
  }
  const Amount error = AmountOf(result.used) - spent;
  return error < -kRoundingError || error >= kPerMilliToken + kRoundingError
             ? "R12: the usage is not what was admitted"
             : "";
}

std::string LimitModel::JudgeTimes(const core::TakeResult& result, Amount spent,
                                   Amount missing) const {
  if (!HasWindows()) {
    if (missing > 0 && !IsTimeFor(result.retry_after, missing)) {
      return "R5: the retry time of a bucket is false";
    }
    return IsTimeFor(result.reset_after, spent) && result.window.empty()
               ? ""
               : "R5: the reset time of a bucket is false";
  }
  if (is_period_) {
    return {};
  }
  if (result.window.end < earliest_window_ || result.window.end > latest_window_ ||
      result.window != SpanAt(WallTime(Seconds(result.window.start)))) {
    return "R4: the counts are reported for the wrong window";
  }
  const Duration left = Seconds(result.window.end) - wall_.time_since_epoch();
  return KnowsWindow() &&
                 (result.reset_after != left || (missing > 0 && result.retry_after != left))
             ? "R5: the reported end of a window is false"
             : "";
}

std::string LimitModel::JudgeUsage(const std::string& key, const core::KeyUsage& usage) const {
  const Bucket bucket = BucketOf(key);
  const Amount spent =
      bucket.may_be_forgotten && usage.current.used == 0 ? 0 : SpentAt(bucket, now_);
  const Amount error = AmountOf(usage.current.used) - spent;
  if (error < -kRoundingError || error >= kPerMilliToken + kRoundingError) {
    return "R12: a query does not show what was admitted";
  }
  if (usage.current.limit != spec_.Capacity()) {
    return "R10: a query does not show the limit of the key";
  }
  if (std::string broken =
          JudgeTimes({.reset_after = usage.reset_after, .window = usage.current.window}, spent, 0);
      !broken.empty()) {
    return broken;
  }
  if (!HasWindows() || !rules_.keeps_previous) {
    return PreviousWindowModel(Report::kForbidden, {}).Judge(key, usage.previous);
  }
  if (usage.previous.has_value() && usage.previous->window != PreviousSpan(usage.current.window)) {
    return "R12: the previous window has the wrong dates";
  }
  return previous_.Judge(key, usage.previous);
}

}  // namespace holdfast::check
