// Validates definitions of limits, and normalizes keys.
#include "service/core/central/limit_spec.h"

#include <array>

#include "common/base/limit_key.h"
#include "service/core/checks.h"

namespace holdfast::core {
namespace {

Status CheckWindow(const LimitSpec& spec) {
  if (spec.burst != 0) {
    return InvalidArgument("burst", "none together with a window",
                           "a window admits its whole limit at once, so it cannot have a burst");
  }
  if (spec.window != WindowKind::kFixed && spec.period != 0) {
    return InvalidArgument("period", "none together with a calendar window",
                           "a calendar window cannot have a period");
  }
  // Time zones differ from UTC by less than a day, and a month may begin on any of its first 28.
  constexpr std::int64_t kCalendarOffsetMax = std::int64_t{28} * 86'400;
  const std::int64_t most = spec.window == WindowKind::kFixed
                                ? static_cast<std::int64_t>(kLimitPeriodSecondsMax)
                                : kCalendarOffsetMax;
  if (spec.window_offset < -most || spec.window_offset > most) {
    return InvalidArgument("window_offset",
                           "at most " + std::to_string(most) + "s in either direction",
                           "the offset of the window is too large");
  }
  return First({CheckRange(spec.tokens, kOneToken, kMilliTokensMax, "tokens"),
                spec.window == WindowKind::kFixed
                    ? CheckRange(spec.period, 1, kLimitPeriodSecondsMax, "period")
                    : Status()});
}

Status CheckTokenBucket(const LimitSpec& spec) {
  if (spec.window_offset != 0) {
    return InvalidArgument("window_offset", "only together with a window",
                           "a token bucket has no window that could be offset");
  }
  return First({CheckRange(spec.tokens, 1, kMilliTokensMax, "tokens"),
                CheckRange(spec.period, 1, kLimitPeriodSecondsMax, "period"),
                CheckRange(spec.burst, kOneToken, kMilliTokensMax, "burst")});
}

}  // namespace

Status Check(const LimitSpec& spec) {
  return First({spec.window == WindowKind::kNone ? CheckTokenBucket(spec) : CheckWindow(spec),
                CheckRange(spec.max_keys, 1, kServiceKeysMax, "max_keys"),
                CheckRange(spec.max_debt.value_or(0), 0, kMilliTokensMax, "max_debt"),
                CheckRange(spec.timeout, Millis(1), Seconds(30), "timeout")});
}

const char* FindImmutableChange(const LimitSpec& from, const LimitSpec& to) {
  if (from.per_key != to.per_key) {
    return "per_key";
  }
  if (from.window != to.window || (from.window == WindowKind::kFixed && from.period != to.period)) {
    return "window";
  }
  return from.window_offset != to.window_offset ? "window_offset" : nullptr;
}

std::string NormalizeLimitKey(std::string_view key) {
  static_assert(kLimitKeyBytesMax == kStoredKeyBytesMax);
  return ToStoredKey(key);
}

const char* TakeActionName(TakeAction action) {
  constexpr std::array kNames{"take", "check", "charge", "refund", "reset"};
  return kNames.at(static_cast<std::size_t>(action));
}

const char* TakeVerdictName(TakeVerdict verdict) {
  constexpr std::array kNames{"OK",      "EMPTY",       "KEY_LIMIT",      "ABOVE_LIMIT",
                              "NO_POOL", "KEY_MISSING", "KEY_UNEXPECTED", "REFUND_FORBIDDEN"};
  return kNames.at(static_cast<std::size_t>(verdict));
}

}  // namespace holdfast::core
