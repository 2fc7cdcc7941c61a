// Chooses the number above which fencing tokens continue after state was lost.
//
// Grants add less than one token per microsecond, so a log whose tokens begin at or below the clock
// stays below it. No margin may be added to the clock: that would lift the tokens above it, and the
// next restore from an older backup would repeat them. models/token_floor.pml has the argument.
#pragma once

#include <optional>
#include <string>

#include "common/base/time.h"
#include "holdfast/result.h"
#include "service/core/terms.h"

namespace holdfast::core {

// 2026-01-01T00:00:00Z. It must never change, because tokens in users' databases depend on it.
inline constexpr WallTime kTokenEpoch{Seconds(1'767'225'600)};

// Returns the microseconds since kTokenEpoch, or 0 before it.
Token TokenOfClock(WallTime now);

// The clocks of two machines may differ by this many tokens, which is a minute.
inline constexpr Token kClockTokenTolerance = 60'000'000;

// Fails if this cannot be the present time. Without a state to compare with, only a clock that is
// wrong by decades is noticed.
Status CheckClock(WallTime now, std::optional<WallTime> last_known = std::nullopt);

// The last token of a state, and the time of its last batch.
struct TokenSighting {
  Token token = 0;
  WallTime time{};
};

// What is known about the tokens that were granted before a loss.
struct FloorEvidence {
  // The state with the highest token. The time of an older one may come from a clock that was
  // wrong.
  std::optional<TokenSighting> newest = std::nullopt;
  // The highest token that peers and earlier recoveries know. Later ones may have followed it.
  Token reported = 0;
  // The floor record in etcd, which its log has not exceeded. With `is_final`, no other log has
  // either, so nothing else is needed.
  Token reserved = 0;
  bool is_final = false;
  Token ceiling = 0;  // The highest of all regions.
  // Why tokens may have jumped to a number that nobody has reported, as they do in a region.
  std::string unknown_jumps = {};
  Token given = 0;  // `--token-floor`, or 0.
};

struct TokenFloor {
  Token value = 0;
  // The floor without `given`. It is absent if the evidence and the clock do not bound the tokens.
  std::optional<Token> estimate;
  std::string explanation;
};

// Fails with kInvalidArgument for the field "token_floor" if the operator must give a floor, and
// has given none or one below a token that is known.
Result<TokenFloor> ChooseTokenFloor(const FloorEvidence& evidence, WallTime now);

}  // namespace holdfast::core
