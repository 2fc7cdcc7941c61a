// Computes refills, windows and decisions in integer arithmetic.
#include "service/core/central/limit_meter.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "common/base/check.h"
#include "common/base/planted.h"
#include "service/core/central/fields.h"

namespace holdfast::core {
namespace {

constexpr FineTokens kFinePerMilli = 1'000'000'000;
// Longer times are reported as this, so that adding one to a timestamp cannot overflow.
constexpr Duration kLongestTime = std::chrono::hours(24 * 365 * 100);
// Keys are removed at most this often, so an earlier retry would be pointless.
constexpr Duration kKeyLimitRetry = Seconds(1);

FineTokens Fine(MilliTokens tokens) {
  return FineTokens{tokens} * kFinePerMilli;
}

FineTokens Excess(FineTokens a, FineTokens b) {
  return a > b ? a - b : 0;
}

MilliTokens RoundedUp(FineTokens tokens) {
  return static_cast<MilliTokens>((tokens + kFinePerMilli - 1) / kFinePerMilli);
}

// Returns the number of the window that contains `wall`. Later windows have higher numbers.
std::int64_t WindowAt(const LimitSpec& spec, WallTime wall) {
  const std::int64_t second =
      std::chrono::floor<std::chrono::seconds>(wall.time_since_epoch()).count() -
      spec.window_offset;
  if (spec.window == WindowKind::kFixed) {
    const auto length = static_cast<std::int64_t>(spec.period);
    return second / length - (second % length < 0 ? 1 : 0);
  }
  const std::chrono::year_month_day date(
      std::chrono::sys_days(std::chrono::floor<std::chrono::days>(std::chrono::seconds(second))));
  const std::int64_t year = static_cast<int>(date.year());
  return spec.window == WindowKind::kYear ? year
                                          : year * 12 + static_cast<unsigned>(date.month()) - 1;
}

// Returns how long after `wall` the window with this number ends.
Duration TimeUntilEnd(const LimitSpec& spec, std::int64_t window, WallTime wall) {
  std::chrono::seconds end((window + 1) * static_cast<std::int64_t>(spec.period));
  if (spec.window != WindowKind::kFixed) {
    const std::int64_t month = (window + 1) * (spec.window == WindowKind::kYear ? 12 : 1);
    end = std::chrono::sys_days(std::chrono::year(static_cast<int>(month / 12)) /
                                std::chrono::month(static_cast<unsigned>(month % 12) + 1) / 1)
              .time_since_epoch();
  }
  // Whole seconds are subtracted first, because the end itself may not fit into a Duration.
  const auto second = std::chrono::floor<std::chrono::seconds>(wall.time_since_epoch());
  const std::chrono::seconds left = end + std::chrono::seconds(spec.window_offset) - second;
  return left >= std::chrono::floor<std::chrono::seconds>(kLongestTime)
             ? kLongestTime
             : left - (wall.time_since_epoch() - second);
}

Duration LongestWindow(const LimitSpec& spec) {
  return spec.window == WindowKind::kFixed
             ? Seconds(static_cast<std::int64_t>(spec.period))
             : std::chrono::days(spec.window == WindowKind::kYear ? 366 : 31);
}

}  // namespace

void SaveFineTokens(Saver& saver, FineTokens tokens) {
  saver(static_cast<std::uint64_t>(tokens >> 64U), static_cast<std::uint64_t>(tokens));
}

FineTokens LoadFineTokens(ArchiveReader& reader) {
  std::uint64_t high = 0;
  std::uint64_t low = 0;
  reader(high, low);
  return FineTokens{high} << 64U | low;
}

void BucketChange::Add(TakeAction action, MilliTokens cost) {
  // A sum is capped at more than any bucket can hold or owe, so it cannot overflow.
  const auto add = [cost](MilliTokens& sum) {
    constexpr MilliTokens kSumMax = 2 * kMilliTokensMax + 1;
    sum = std::min(sum + std::min(cost, kSumMax), kSumMax);
  };
  needs_tokens = needs_tokens || action == TakeAction::kTake || action == TakeAction::kCheck;
  creates_tokens = creates_tokens || action == TakeAction::kRefund || action == TakeAction::kReset;
  switch (action) {
    case TakeAction::kTake:
      return add(take);
    case TakeAction::kCheck:
      return add(check);
    case TakeAction::kCharge:
      return add(charge);
    case TakeAction::kRefund:
      return add(refund);
    case TakeAction::kReset:
      reset = true;
  }
}

TakeVerdict FindMistake(const LimitSpec& spec, bool has_key, const BucketChange& change) {
  if (has_key != spec.per_key) {
    return has_key ? TakeVerdict::kKeyUnexpected : TakeVerdict::kKeyMissing;
  }
  if (change.creates_tokens && !spec.allow_refund && !Planted(Bug::kRefundWithoutPermission)) {
    return TakeVerdict::kRefundForbidden;
  }
  return std::max(change.take, change.check) > spec.Capacity() ? TakeVerdict::kAboveLimit
                                                               : TakeVerdict::kOk;
}

void LimitMeter::SetSpec(const LimitSpec& spec, Timestamp now) {
  HF_CHECK(FindImmutableChange(spec_, spec) == nullptr, "an immutable field of a limit changes");
  settled_ = CounterAt(now);
  settled_at_ = now;
  if (Planted(Bug::kLimitChangeRefills) && spec.window == WindowKind::kNone) {
    settled_ += Fine(spec.burst);
  }
  spec_ = spec;
}

FineTokens LimitMeter::CounterAt(Timestamp now) const {
  if (spec_.window != WindowKind::kNone) {
    return 0;
  }
  HF_CHECK(now >= settled_at_, "the time of a limit never falls");
  // MilliTokens per second are the same as FineTokens per nanosecond.
  const auto nanoseconds = static_cast<std::uint64_t>((now - settled_at_).count());
  return settled_ + FineTokens{spec_.tokens} * nanoseconds / spec_.period;
}

bool LimitMeter::Advance(Timestamp now, WallTime wall) {
  now_ = now;
  wall_ = wall;
  counter_ = CounterAt(now);
  return spec_.window != WindowKind::kNone && AdvanceWindow();
}

bool LimitMeter::AdvanceWindow() {
  const std::int64_t stamped = WindowAt(spec_, wall_);
  if (stamped < window_ && !Planted(Bug::kClockJumpReopensWindow)) {
    behind_since_ = behind_since_.value_or(now_);
    const Duration overdue = now_ - *behind_since_ - kAdoptEarlierWindowAfter;
    if (overdue < Duration{}) {
      return false;
    }
    // The counts pass to the window in which the waiting time ended, even if no request arrived
    // then. Otherwise the retry times that callers were given would be false.
    window_ = WindowAt(spec_, wall_ - overdue);
  }
  behind_since_.reset();
  return std::exchange(window_, stamped) != stamped;
}

Duration LimitMeter::TimeUntilNextWindow() const {
  const Duration left = TimeUntilEnd(spec_, window_, wall_);
  if (!behind_since_.has_value()) {
    return left;
  }
  const Duration until_adopted = *behind_since_ + kAdoptEarlierWindowAfter - now_;
  return std::min(left, TimeUntilEnd(spec_, WindowAt(spec_, wall_ + until_adopted), wall_));
}

Duration LimitMeter::TimeToRefill(FineTokens tokens) const {
  const FineTokens nanoseconds = (tokens * spec_.period + spec_.tokens - 1) / spec_.tokens;
  return nanoseconds >= static_cast<FineTokens>(kLongestTime.count())
             ? kLongestTime
             : Duration(static_cast<std::int64_t>(nanoseconds));
}

Duration LimitMeter::TimeUntilFull(FineTokens full_at, Timestamp now) const {
  if (spec_.window == WindowKind::kNone) {
    return TimeToRefill(Excess(full_at, CounterAt(now)));
  }
  // The margin covers a wall clock that is being slowed down to correct it.
  const Duration length = LongestWindow(spec_);
  return length + length / 512 + Seconds(1);
}

LimitMeter::Decision LimitMeter::Decide(FineTokens full_at, bool has_key,
                                        const BucketChange& change) const {
  if (const TakeVerdict mistake = FindMistake(spec_, has_key, change);
      mistake != TakeVerdict::kOk) {
    return {mistake, full_at};
  }
  const MilliTokens needed = std::max(change.take, change.check);
  const FineTokens capacity = Fine(spec_.Capacity());
  FineTokens spent = change.reset ? 0 : Excess(Spent(full_at), Fine(change.refund));
  if (change.needs_tokens && spent + Fine(needed) > capacity) {
    return {TakeVerdict::kEmpty, full_at};
  }
  spent += Fine(change.take);
  const FineTokens room = Excess(capacity + Fine(spec_.max_debt.value_or(spec_.Capacity())), spent);
  const FineTokens charged = std::min(Fine(change.charge), room);
  return {TakeVerdict::kOk, counter_ + spent + charged,
          change.charge == 0 ? 0 : RoundedUp(Fine(change.charge) - charged)};
}

TakeResult LimitMeter::Describe(FineTokens full_at, TakeVerdict verdict,
                                const BucketChange& change) const {
  const FineTokens capacity = Fine(spec_.Capacity());
  const FineTokens spent = Spent(full_at);
  const bool is_window = spec_.window != WindowKind::kNone;
  TakeResult result{.verdict = verdict, .spec = spec_};
  result.remaining = static_cast<MilliTokens>(Excess(capacity, spent) / kFinePerMilli);
  result.debt = spent > capacity ? RoundedUp(spent - capacity) : 0;
  result.reset_after = is_window ? TimeUntilNextWindow() : TimeToRefill(spent);
  if (verdict == TakeVerdict::kEmpty) {
    const FineTokens needed = Fine(std::max(change.take, change.check));
    result.retry_after =
        is_window ? result.reset_after : TimeToRefill(Excess(spent + needed, capacity));
  } else if (verdict == TakeVerdict::kKeyLimit) {
    result.retry_after = is_window ? result.reset_after : kKeyLimitRetry;
  }
  return result;
}

void LimitMeter::Save(Saver& saver) const {
  saver(spec_, settled_at_, window_, behind_since_);
  SaveFineTokens(saver, settled_);
}

void LimitMeter::Load(ArchiveReader& reader) {
  reader(spec_, settled_at_, window_, behind_since_);
  settled_ = LoadFineTokens(reader);
  if (!Check(spec_).ok()) {
    reader.Fail();
  }
}

}  // namespace holdfast::core
