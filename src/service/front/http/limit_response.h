// Turns a rate limit decision into an HTTP response: the status, Retry-After, and the RateLimit
// headers and problem types of draft-ietf-httpapi-ratelimit-headers-10. For a leased pool the
// numbers describe only this agent's share; other agents have their own tokens.
#pragma once

#include "common/base/time.h"
#include "common/http/http_response.h"
#include "holdfast/result.h"
#include "service/front/http/limit_request.h"
#include "service/limits/price.h"

namespace holdfast::http {

// Returns the response to a request that has been decided, or that has failed.
HttpResponse MakeLimitResponse(const LimitRequest& request,
                               const Result<limits::Decision>& decision);

// Returns the response of /v1/allow to a decision that is not a mistake of the caller: 200, 429 or
// 503. `now` selects the calendar window, and `jitter` is for limits::RetryAfterSeconds().
HttpResponse DescribeDecision(const limits::Decision& decision, WallTime now, double jitter);

}  // namespace holdfast::http
