#include "service/core/recovery/token_floor.h"

#include <algorithm>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "common/base/planted.h"
#include "common/base/time_text.h"
#include "service/core/limits.h"

namespace holdfast::core {
namespace {

constexpr Duration kTokenYear = 365 * Seconds(86'400);
// A clock that is ahead repeats no token now. But it lifts the tokens above the true time, so that
// later restores cannot rely on the clock.
constexpr Duration kStateAgeMax = 5 * kTokenYear;
constexpr WallTime kLatestClock{Seconds(4'102'444'800)};  // 2100-01-01T00:00:00Z

Token MostGrantsBetween(WallTime from, WallTime to) {
  return from < to ? static_cast<Token>((to - from) / std::chrono::microseconds(1)) : 0;
}

bool IsFarAhead(WallTime now, std::optional<WallTime> last_known) {
  return now >= kLatestClock || (last_known.has_value() && now - *last_known > kStateAgeMax);
}

// Returns the most that tokens can have reached at `now`.
Token EstimateFloor(const FloorEvidence& evidence, WallTime now) {
  const Token clock = TokenOfClock(now);
  const TokenSighting newest = evidence.newest.value_or(TokenSighting{0, now});
  const Token growth = MostGrantsBetween(newest.time, now);
  // A report near the clock may be recent, and adding to it would lift the tokens above the clock.
  const bool has_jumped = !evidence.is_final && evidence.reported > clock + kClockTokenTolerance;
  // The names of a region that have no dot go on beyond its ceiling while the tier is down.
  const Token ceiling = evidence.ceiling + (evidence.ceiling > 0 ? growth : 0);
  return std::min(kTokenMax, std::max({clock, newest.token + growth, evidence.reserved, ceiling,
                                       evidence.reported + (has_jumped ? growth : 0)}));
}

// Returns the latest time that has surely been reached, as far as a wrong clock lets us tell.
WallTime CorrectClock(WallTime now, std::optional<WallTime> last_known) {
  const WallTime of_log = last_known < kLatestClock ? last_known.value_or(WallTime()) : WallTime();
  return IsFarAhead(now, last_known) ? of_log : std::max(now, of_log);
}

}  // namespace

Token TokenOfClock(WallTime now) {
  return MostGrantsBetween(kTokenEpoch, now);
}

Status CheckClock(WallTime now, std::optional<WallTime> last_known) {
  const std::string shows = "this machine's clock shows " + FormatRfc3339Seconds(now);
  if (last_known.has_value() && (now < *last_known || IsFarAhead(now, last_known))) {
    return UnavailableError(shows + ", which is " +
                            (now < *last_known ? "before" : "implausibly long after") +
                            " the last entry of the log, at " + FormatRfc3339Seconds(*last_known));
  }
  return now <= kTokenEpoch || IsFarAhead(now, last_known)
             ? UnavailableError(shows + ", which is implausible")
             : Status();
}

Result<TokenFloor> ChooseTokenFloor(const FloorEvidence& evidence, WallTime now) {
  const Token known = std::max({evidence.newest.value_or(TokenSighting()).token, evidence.reported,
                                evidence.reserved, evidence.ceiling});
  const std::optional<WallTime> last_known =
      evidence.newest.has_value() ? std::optional(evidence.newest->time) : std::nullopt;
  const Status clock = CheckClock(now, last_known);
  const std::string doubt = clock.ok() ? evidence.unknown_jumps : clock.error().message;
  const bool is_bounded = doubt.empty() || evidence.is_final;
  if (!is_bounded && evidence.given == 0) {
    return InvalidArgument(
        "token_floor", "at least the highest token that any client has seen",
        doubt + ", so the highest fencing token is unknown: correct that, or pass --token-floor");
  }
  if (!is_bounded && evidence.given < known) {
    return InvalidArgument("token_floor", "at least the highest token that any client has seen",
                           doubt + ", and --token-floor is too low: token " +
                               std::to_string(known) +
                               " is known, and clients may hold later ones");
  }
  const WallTime time = CorrectClock(now, last_known);
  const Token derived = EstimateFloor(evidence, time);
  TokenFloor floor{std::max({derived, evidence.given, Token{1}}), std::nullopt, {}};
  HF_CHECK(floor.value >= std::min(known, kTokenMax), "the floor covers every known token");
  if (is_bounded) {
    floor.estimate = derived;
  }
  if (evidence.given > derived) {
    floor.explanation = "the floor is --token-floor";
  } else if (derived == TokenOfClock(time)) {
    floor.explanation = "the floor comes from the time " + FormatRfc3339Seconds(time);
  } else {
    floor.explanation = "the floor is the highest known token, plus what grants can have added";
  }
  floor.explanation += doubt.empty() ? "" : "; " + doubt;
  if (Planted(Bug::kFloorFromOperatorOnly)) {
    floor.value = std::max({known, evidence.given, Token{1}});
  }
  return floor;
}

}  // namespace holdfast::core
