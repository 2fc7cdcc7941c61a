// The delays between attempts, and the loop that waits for them.
#include "orders/aws/retry.h"

#include <algorithm>
#include <condition_variable>
#include <mutex>
#include <random>

#include <fmt/core.h>

#include "common/base/check.h"

namespace holdfast::aws {

bool IsTransient(const fetch::Response& response) {
  return response.status == 0 || response.status == 408 || response.status == 429 ||
         response.status >= 500;
}

std::optional<Duration> GetRetryDelay(const RetryPolicy& policy, const fetch::Response& response,
                                      int attempt, double random) {
  HF_CHECK(attempt >= 1 && random >= 0 && random <= 1, "the arguments are within their ranges");
  if (response.status == 200 || attempt >= policy.attempts_max || !policy.is_retryable(response)) {
    return std::nullopt;
  }
  const Duration limit = Seconds(1) * (1 << std::min(attempt - 1, 4));
  return policy.exponential ? std::chrono::duration_cast<Duration>(limit * random) : Seconds(1);
}

fetch::Response FetchWithRetries(const fetch::Request& request, const RetryPolicy& policy,
                                 const std::stop_token& stop) {
  std::random_device random;
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any stopped;
  for (int attempt = 1;; ++attempt) {
    fetch::Response response = fetch::FetchNow(request, stop);
    const std::optional<Duration> delay =
        GetRetryDelay(policy, response, attempt, std::uniform_real_distribution()(random));
    if (!delay.has_value() ||
        stopped.wait_for(lock, stop, *delay, [&stop] { return stop.stop_requested(); })) {
      return response;
    }
  }
}

std::string DescribeFailure(const fetch::Response& response) {
  return response.status == 0 ? response.body : fmt::format("HTTP {}", response.status);
}

}  // namespace holdfast::aws
