// Turns an admission decision into an HTTP response: the status, Retry-After, and the RateLimit
// headers and problem types of draft-ietf-httpapi-ratelimit-headers-10. The numbers describe only
// this agent's share; other regions have their own tokens.
#pragma once

#include <cstdint>
#include <string_view>

#include "client/bucket/bucket.h"
#include "common/base/quota_size.h"
#include "common/http/http_response.h"
#include "holdfast/result.h"

namespace holdfast::agent {

// Parses a cost in tokens, so "2.5" gives 2500. Fails with kInvalidArgument unless it is a number
// from 0 to 10^12 with at most three decimals.
Result<MilliTokens> ParseCost(std::string_view text);

// Rounds a delay up to whole seconds, at least 1. `jitter`, from 0 to 1, adds up to 10 % and at
// most 5 s, so that callers that were refused together do not retry together.
std::int64_t RetryAfterSeconds(Duration retry_after, double jitter);

// Returns 200 if the request is admitted, 429 if the balance or the burst is too small, 503 without
// a lease, and 400 if the cost exceeds the pool's burst. `lease` is the agent's leased size. If it
// is 0, the RateLimit headers are omitted.
http::HttpResponse MakeLimitResponse(const bucket::Decision& decision, const QuotaSize& lease,
                                     double jitter);

}  // namespace holdfast::agent
