// Amounts of quota as people type and read them: rates such as 30000/min, 30k/min or 500/s, tokens
// such as 6,000 or 0.5. Inside they are thousandths of a token (common/base/quota_size.h), a rate
// those of one second.
#pragma once

#include <string>
#include <string_view>

#include "common/base/quota_size.h"
#include "holdfast/result.h"

namespace holdfast::cli {

// kInvalidArgument names `field` and its limit; `least` is the lowest amount that is allowed. A
// rate that is no whole number of thousandths a second is refused with the nearest that is.
Result<MilliTokens> ParseRate(const std::string& field, std::string_view text, MilliTokens least);
Result<MilliTokens> ParseTokens(const std::string& field, std::string_view text, MilliTokens least);

// Exact: what they show can be typed again.
std::string ShowTokens(MilliTokens tokens);
// For the shortest time that gives a whole number: "500/s", "90/min".
std::string ShowRate(MilliTokens rate);

}  // namespace holdfast::cli
