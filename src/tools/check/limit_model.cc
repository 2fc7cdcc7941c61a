// Follows the buckets of one limit, and compares each result with them.
#include "tools/check/limit_model.h"

#include <algorithm>
#include <chrono>

namespace holdfast::check {
namespace {

using core::TakeAction;
using core::TakeVerdict;
using core::WindowKind;

constexpr std::int64_t kPerMilliToken = 1'000'000'000;
// The model and the real limit round each refill differently. They may differ by this much.
constexpr std::int64_t kRoundingError = kPerMilliToken / 1000;
constexpr Duration kClockBelievedAfter = Seconds(60);
// A full bucket may count against the key limit for this long, until a sweep removes it.
constexpr Duration kSweptWithin = Seconds(10);
// Longer times are not reported exactly.
constexpr Duration kExactTimeMax = std::chrono::years(50);

}  // namespace

std::chrono::seconds WindowEnd(const core::LimitSpec& spec, WallTime wall) {
  namespace chrono = std::chrono;
  const chrono::seconds offset(spec.window_offset);
  const chrono::seconds time = chrono::floor<chrono::seconds>(wall.time_since_epoch()) - offset;
  if (spec.window == WindowKind::kFixed) {
    const chrono::seconds length(spec.period);
    return time - (time % length + length) % length + length + offset;
  }
  const chrono::year_month_day today{chrono::sys_days(chrono::floor<chrono::days>(time))};
  const chrono::year_month next = spec.window == WindowKind::kMonth
                                      ? today.year() / today.month() + chrono::months(1)
                                      : (today.year() + chrono::years(1)) / chrono::January;
  return chrono::sys_days(next / 1).time_since_epoch() + offset;
}

Duration ShortestWindow(const core::LimitSpec& spec) {
  if (spec.window == WindowKind::kFixed) {
    return std::chrono::seconds(spec.period);
  }
  return std::chrono::days(spec.window == WindowKind::kMonth ? 28 : 365);
}

LimitModel::Amount LimitModel::Refill(Duration time) const {
  return spec_.window == WindowKind::kNone ? Amount{spec_.tokens} * time.count() / spec_.period : 0;
}

LimitModel::Amount LimitModel::SpentAt(const Bucket& bucket, Duration time) const {
  return std::max<Amount>(0, bucket.spent - Refill(time - bucket.as_of));
}

void LimitModel::SetSpec(const core::LimitSpec& spec, Duration now) {
  for (auto& [key, bucket] : buckets_) {
    bucket.spent = SpentAt(bucket, now);
    bucket.as_of = now;
  }
  spec_ = spec;
  most_keys_ = std::max(most_keys_, spec.max_keys);
}

void LimitModel::Advance(Duration now, WallTime wall) {
  now_ = now;
  wall_ = wall;
  if (spec_.window != WindowKind::kNone) {
    AdvanceWindow();
  }
}

void LimitModel::AllowForgetting() {
  for (auto& [key, bucket] : buckets_) {
    bucket.may_be_forgotten = true;
  }
}

void LimitModel::AdvanceWindow() {
  const std::chrono::seconds shown = WindowEnd(spec_, wall_);
  if (shown > latest_window_) {
    buckets_.clear();
    latest_window_ = shown;
  }
  // Counts that are a whole window old may be dropped, whatever the clock shows.
  if (shown > earliest_window_ || now_ - changed_ >= ShortestWindow(spec_)) {
    AllowForgetting();
  }
  if (shown > earliest_window_) {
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
  if (WindowEnd(spec_, wall_ - overdue) != shown) {
    AllowForgetting();
  }
  if (earliest_window_ == latest_window_) {
    latest_window_ = shown;
    behind_since_.reset();
  }
  earliest_window_ = shown;
}

bool LimitModel::HasState() const {
  return std::any_of(buckets_.begin(), buckets_.end(), [this](const auto& entry) {
    return !entry.second.may_be_forgotten && SpentAt(entry.second, now_) > kRoundingError;
  });
}

bool LimitModel::ExceedsKeyLimit() const {
  return buckets_.size() > most_keys_ &&
         static_cast<std::uint64_t>(
             std::count_if(buckets_.begin(), buckets_.end(), [this](const auto& entry) {
               return !entry.second.may_be_forgotten &&
                      SpentAt(entry.second, now_) > kRoundingError;
             })) > most_keys_;
}

bool LimitModel::MayBeAtKeyLimit(std::uint64_t new_keys) const {
  const auto recent = std::count_if(buckets_.begin(), buckets_.end(), [this](const auto& entry) {
    const Duration then = now_ - kSweptWithin;
    return entry.second.as_of >= then || SpentAt(entry.second, then) > 0;
  });
  return static_cast<std::uint64_t>(recent) + new_keys >= spec_.max_keys;
}

std::optional<TakeVerdict> LimitModel::FindMistake(const BucketRequest& request) const {
  if (request.key.empty() == spec_.per_key) {
    return spec_.per_key ? TakeVerdict::kKeyMissing : TakeVerdict::kKeyUnexpected;
  }
  if (!spec_.allow_refund &&
      (request.Has(TakeAction::kRefund) || request.Has(TakeAction::kReset))) {
    return TakeVerdict::kRefundForbidden;
  }
  if (std::max(request.Cost(TakeAction::kTake), request.Cost(TakeAction::kCheck)) >
      spec_.Capacity()) {
    return TakeVerdict::kAboveLimit;
  }
  return std::nullopt;
}

std::string LimitModel::Judge(const BucketRequest& request, const core::TakeResult& result,
                              std::uint64_t& evictions) {
  const std::optional<TakeVerdict> mistake = FindMistake(request);
  if (mistake == TakeVerdict::kRefundForbidden && result.verdict != mistake) {
    return "D4: a refund or reset is accepted without allow_refund";
  }
  if (mistake.has_value() ? result.verdict != mistake
                          : result.verdict >= TakeVerdict::kAboveLimit) {
    return std::string("C1: the verdict ") + TakeVerdictName(result.verdict) +
           " does not fit the request";
  }
  if (mistake.has_value()) {
    return {};
  }
  const auto known = buckets_.find(request.key);
  const Bucket before = known == buckets_.end() ? Bucket{} : known->second;
  const Amount spent_before = SpentAt(before, now_);
  Amount spent = spent_before;
  if (std::string broken = JudgeDecision(request, result, spent); !broken.empty()) {
    spent = 0;
    if ((!before.may_be_forgotten && evictions == 0) ||
        !JudgeDecision(request, result, spent).empty()) {
      return broken;
    }
    evictions -= before.may_be_forgotten ? 0 : 1;
  }
  if (spent != spent_before) {
    // A request that has spent nothing does not keep the counts of an idle window alive.
    const bool has_spent = result.admitted && result.verdict == TakeVerdict::kOk && spent > 0;
    changed_ = has_spent ? now_ : changed_;
    buckets_[request.key] = {spent, now_};
  }
  return {};
}

std::string LimitModel::JudgeDecision(const BucketRequest& request, const core::TakeResult& result,
                                      Amount& spent) const {
  const auto cost = [&](TakeAction action) {
    return Amount{request.Cost(action)} * kPerMilliToken;
  };
  const Amount capacity = Amount{spec_.Capacity()} * kPerMilliToken;
  const Amount refunded =
      request.Has(TakeAction::kReset) ? 0 : std::max<Amount>(0, spent - cost(TakeAction::kRefund));
  const bool needs_tokens = request.Has(TakeAction::kTake) || request.Has(TakeAction::kCheck);
  const Amount missing =
      refunded + std::max(cost(TakeAction::kTake), cost(TakeAction::kCheck)) - capacity;
  const bool is_window = spec_.window != WindowKind::kNone;
  if (result.verdict == TakeVerdict::kOk && needs_tokens && missing > kRoundingError) {
    return is_window ? "C4: a window admits more than its limit"
                     : "C3: a bucket admits more than it holds";
  }
  if (result.verdict == TakeVerdict::kEmpty &&
      (!needs_tokens || missing <= (is_window ? 0 : -kRoundingError))) {
    return "C5: a request is refused although its bucket has the tokens";
  }
  if (result.verdict == TakeVerdict::kKeyLimit && spent > kRoundingError) {
    return "C7: the key limit refuses a key that has state";
  }
  if (result.verdict == TakeVerdict::kOk && result.admitted) {
    const Amount taken = refunded + cost(TakeAction::kTake);
    const Amount most =
        capacity + Amount{spec_.max_debt.value_or(spec_.Capacity())} * kPerMilliToken;
    const Amount charged = taken + cost(TakeAction::kCharge);
    spent = std::min(charged, std::max(most, taken));
    if (const Amount error = Amount{result.capped} * kPerMilliToken - (charged - spent);
        error < -kRoundingError || error >= kPerMilliToken + kRoundingError) {
      return "D1: a charge is not capped at max_debt";
    }
  }
  // The retry time of a request that also returns tokens is not specified.
  return JudgeReport(result, spent, request.Has(TakeAction::kRefund) ? 0 : missing);
}

std::string LimitModel::JudgeReport(const core::TakeResult& result, Amount spent,
                                    Amount missing) const {
  // The remaining tokens are rounded down, and a debt is rounded up.
  const Amount reported =
      (Amount{spec_.Capacity()} - Amount{result.remaining} + Amount{result.debt}) * kPerMilliToken;
  if (reported < spent - kRoundingError) {
    return spec_.window == WindowKind::kNone
               ? "C3: a bucket has gained tokens that it has not earned"
               : "C4: a window has forgotten what was spent in it";
  }
  if (reported >= spent + kPerMilliToken + kRoundingError) {
    return result.admitted ? "C1: a bucket has lost more than the admitted requests cost"
                           : "C1: a refused request has taken tokens";
  }
  const bool is_refused = result.verdict == TakeVerdict::kEmpty && missing > 0;
  if (spec_.window != WindowKind::kNone) {
    const bool is_exact = earliest_window_ == latest_window_ && !behind_since_.has_value();
    const Duration left = WindowEnd(spec_, wall_) - wall_.time_since_epoch();
    return is_exact && (result.reset_after != left || (is_refused && result.retry_after != left))
               ? "C5: the reported end of a window is false"
               : "";
  }
  const auto is_time_for = [this](Duration time, Amount amount) {
    return time >= kExactTimeMax || (Refill(time) >= amount - kRoundingError &&
                                     Refill(time - Duration(1)) <= amount + kRoundingError);
  };
  if (is_refused && !is_time_for(result.retry_after, missing)) {
    return "C5: the retry time of a bucket is false";
  }
  return is_time_for(result.reset_after, spent) ? "" : "C5: the reset time of a bucket is false";
}

}  // namespace holdfast::check
