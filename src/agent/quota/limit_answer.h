// What a decision says over HTTP: status, Retry-After, the RateLimit headers of the IETF's draft
// (draft-ietf-httpapi-ratelimit-headers-10) and its problem types. All of it is what this agent
// sees: other regions have tokens of their own.
#pragma once

#include <cstdint>
#include <string_view>

#include "client/bucket/bucket.h"
#include "common/base/quota_size.h"
#include "common/http/http_response.h"
#include "holdfast/result.h"

namespace holdfast::agent {

// "2.5" tokens as 2500. kInvalidArgument unless it is a number from 0 to 10^12 with at most three
// decimals.
Result<MilliTokens> ParseCost(std::string_view text);

// Whole seconds, rounded up, from 1. `chance`, from 0 to 1, adds up to a tenth and at most 5 s, so
// that those who were refused together do not come back together.
std::int64_t RetryAfterSeconds(Duration retry_after, double chance);

// `lease`: what the agent has of the pool; all 0: nothing, and then nothing is said about it.
// 200; 429 if the balance or the burst does not pay for it; 503 without a lease; 400 for a cost
// that the pool can never pay for.
http::HttpResponse LimitAnswer(const bucket::Decision& decision, const QuotaSize& lease,
                               double chance);

}  // namespace holdfast::agent
