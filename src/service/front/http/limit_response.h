// Turns a rate limit decision into an HTTP response: the status, the body, Retry-After, and the
// RateLimit headers and problem types of draft-ietf-httpapi-ratelimit-headers-10. For a leased pool
// the numbers describe only this agent's share; other agents have their own tokens.
#pragma once

#include <span>
#include <vector>

#include "common/base/time.h"
#include "common/http/http_response.h"
#include "holdfast/result.h"
#include "service/front/http/limit_request.h"
#include "service/limits/price.h"

namespace holdfast::http {

// Returns the response to a request that has one decision for each price, or that has failed.
HttpResponse MakeLimitResponse(const LimitRequest& request,
                               const Result<std::vector<limits::Decision>>& decisions);

// Returns the response to decisions of which none is a mistake of the caller. `jitter` is for
// limits::RetryAfterSeconds().
HttpResponse DescribeDecisions(const LimitRequest& request,
                               std::span<const limits::Decision> decisions, double jitter);

}  // namespace holdfast::http
