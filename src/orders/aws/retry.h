// Retries the blocking requests that obtain credentials.
#pragma once

#include <functional>
#include <optional>
#include <stop_token>
#include <string>

#include "common/base/time.h"
#include "common/fetch/fetch.h"

namespace holdfast::aws {

struct RetryPolicy {
  // The number of attempts includes the first one.
  int attempts_max = 1;
  // If true, the delay is random, with a limit that starts at one second and doubles up to 16.
  // Otherwise it is one second.
  bool exponential = false;
  std::function<bool(const fetch::Response&)> is_retryable;
};

// Returns whether there was no response, or one with the status 408, 429 or 5xx.
bool IsTransient(const fetch::Response& response);

// Returns the delay before the next attempt, or nothing if the response to `attempt` is final.
// Attempts count from 1, and `random` is between 0 and 1.
std::optional<Duration> GetRetryDelay(const RetryPolicy& policy, const fetch::Response& response,
                                      int attempt, double random);

// Sends the request until its response is final or `stop` is requested. Returns the last response.
fetch::Response FetchWithRetries(const fetch::Request& request, const RetryPolicy& policy,
                                 const std::stop_token& stop);

// Returns the status of a response, or the reason why there was none. It never quotes the body.
std::string DescribeFailure(const fetch::Response& response);

}  // namespace holdfast::aws
