// Parses and formats quota amounts for the command line: rates such as 30000/min, 30k/min or 500/s,
// and tokens such as 6,000 or 0.5. Internally, amounts are thousandths of a token
// (common/base/quota_size.h), and rates are per second.
#pragma once

#include <string>
#include <string_view>

#include "common/base/quota_size.h"
#include "holdfast/result.h"

namespace holdfast::cli {

// These parse an amount of at least `least`. A kInvalidArgument error names `field` and its limit.
// A rate that is not a whole number of thousandths per second is rejected, and the error suggests
// the nearest one that is.
Result<MilliTokens> ParseRate(const std::string& field, std::string_view text, MilliTokens least);
Result<MilliTokens> ParseTokens(const std::string& field, std::string_view text, MilliTokens least);

// Formats tokens exactly, so that the result can be parsed again.
std::string ShowTokens(MilliTokens tokens);
// Formats a rate exactly, for the shortest period that gives a whole number: "500/s", "90/min".
std::string ShowRate(MilliTokens rate);

}  // namespace holdfast::cli
