// Finds the binding price of a decision, and builds its HTTP headers.
#include "client/library/take_result.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <tuple>
#include <utility>

#include "common/base/clock.h"
#include "common/base/rate_limit_headers.h"

namespace holdfast::client {
namespace {

std::int64_t ToRetrySeconds(Duration retry_after) {
  return std::max<std::int64_t>(std::chrono::ceil<std::chrono::seconds>(retry_after).count(), 1);
}

// A pool in shadow mode refuses nothing, even if another pool has refused the request.
bool HasRefused(bool admitted, const DecidedBucket& bucket) {
  return !admitted && bucket.result.refusal != TakeRefusal::kNone && !bucket.spec.shadow;
}

// The smallest rank binds. A bucket's own refusal comes before one that is caused by an outage.
std::tuple<int, Duration, std::uint64_t> RankOf(bool admitted, const Price& price,
                                                const DecidedBucket& bucket) {
  const PriceResult& result = bucket.result;
  if (HasRefused(admitted, bucket)) {
    return {IsUncounted(result.refusal) ? 1 : 0, -result.retry_after, 0};
  }
  return {result.limit.has_value() ? 2 : 3, Duration::zero(),
          result.remaining / (price.cost == 0 ? kOneToken : price.cost)};
}

std::uint64_t PeriodOf(const DecidedBucket& bucket) {
  const LimitSpec& spec = bucket.spec;
  if (spec.window == LimitWindow::kNone || spec.window == LimitWindow::kFixed) {
    return spec.period_seconds;
  }
  return static_cast<std::uint64_t>(bucket.window_end) -
         static_cast<std::uint64_t>(bucket.result.window.value_or(bucket.window_end));
}

BucketHeaderState HeaderStateOf(bool admitted, const DecidedBucket& bucket) {
  const PriceResult& result = bucket.result;
  BucketHeaderState state{
      .tokens = bucket.spec.tokens,
      .period = PeriodOf(bucket),
      .burst = bucket.spec.burst,
      .is_window = bucket.spec.window != LimitWindow::kNone,
      .is_leased = result.mode == LimitMode::kLeased,
      .remaining = result.refusal == TakeRefusal::kKeyLimit ? 0 : result.remaining,
      .debt = result.debt,
      .reset_after = result.reset_after};
  if (HasRefused(admitted, bucket)) {
    state.retry_seconds = ToRetrySeconds(result.retry_after);
  }
  return state;
}

void AddHeaders(const std::vector<Price>& prices, const std::vector<DecidedBucket>& buckets,
                TakeResult& result) {
  std::vector<BucketHeaderState> states;
  for (std::size_t i = 0; i < buckets.size(); ++i) {
    if (buckets[i].result.limit.has_value()) {
      states.push_back(HeaderStateOf(result.admitted, buckets[i]));
      states.back().pool =
          prices.size() > 1 ? std::string_view(prices[i].pool) : std::string_view();
    }
  }
  if (!states.empty()) {
    RateLimitHeaders headers = FormatRateLimitHeaders(states);
    result.headers.emplace_back("RateLimit", std::move(headers.limit));
    result.headers.emplace_back("RateLimit-Policy", std::move(headers.policy));
  }
  if (!result.admitted) {
    result.headers.emplace_back("Retry-After", std::to_string(ToRetrySeconds(result.retry_after)));
  }
}

}  // namespace

bool IsUncounted(TakeRefusal refusal) {
  return IsUndecided(refusal) || refusal == TakeRefusal::kNoLease;
}

TakeResult MakeTakeResult(bool admitted, const std::vector<Price>& prices,
                          const std::vector<DecidedBucket>& buckets, Duration turn_after) {
  TakeResult result{
      .admitted = admitted, .prices = {}, .waited = admitted ? turn_after : Duration::zero()};
  std::size_t binding = 0;
  for (std::size_t i = 0; i < buckets.size(); ++i) {
    const PriceResult& price = buckets[i].result;
    result.prices.push_back(price);
    if (i == 0 || RankOf(admitted, prices[i], buckets[i]) <
                      RankOf(admitted, prices[binding], buckets[binding])) {
      binding = i;
      result.binding = price;
    }
    if (HasRefused(admitted, buckets[i])) {
      result.retry_after = std::max(result.retry_after, price.retry_after);
    }
    if (admitted && IsUncounted(price.refusal)) {
      result.counted = false;
    }
  }
  result.counted = result.counted && !IsUncounted(result.binding.refusal);
  AddHeaders(prices, buckets, result);
  return result;
}

TakeResult MakeUndecidedResult(bool admitted, const std::vector<Price>& prices,
                               TakeRefusal reason) {
  const DecidedBucket bucket{
      .result = {.refusal = reason,
                 .retry_after = admitted ? Duration::zero() : Duration(Seconds(1))}};
  return MakeTakeResult(admitted, prices, std::vector(prices.size(), bucket), {});
}

}  // namespace holdfast::client
