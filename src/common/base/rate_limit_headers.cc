// Computes the quotas, windows and reset times of the RateLimit headers.
#include "common/base/rate_limit_headers.h"

#include <algorithm>
#include <chrono>
#include <numeric>
#include <tuple>
#include <vector>

#include <fmt/compile.h>
#include <fmt/format.h>

namespace holdfast {
namespace {

// This holds the product of an amount and a period.
__extension__ using WideNumber = unsigned __int128;

// HTTP structured fields allow integers of at most 15 digits.
std::uint64_t ClampToFieldInteger(WideNumber number) {
  return static_cast<std::uint64_t>(std::min<WideNumber>(number, 999'999'999'999'999));
}

// Returns how long a token bucket takes to gain `amount`, rounded up. Its rate must not be 0.
std::uint64_t SecondsToGain(const BucketHeaderState& bucket, MilliTokens amount) {
  return ClampToFieldInteger((WideNumber{amount} * bucket.period + bucket.tokens - 1) /
                             bucket.tokens);
}

// Returns when the bucket has one more whole token, after paying any debt.
std::uint64_t SecondsUntilMore(const BucketHeaderState& bucket, MilliTokens remaining) {
  const auto until_full = static_cast<std::uint64_t>(
      std::chrono::ceil<std::chrono::seconds>(bucket.reset_after).count());
  if (bucket.is_window) {
    return until_full;
  }
  const std::uint64_t until_next =
      SecondsToGain(bucket, bucket.debt + kOneToken - remaining % kOneToken);
  return until_full > 0 ? std::min(until_next, until_full) : until_next;
}

// Builds both headers. Every decision pays for this, so it allocates only the results.
class HeaderWriter {
 public:
  void Add(const BucketHeaderState& bucket) {
    const std::string_view name = bucket.pool.empty() ? "rate" : bucket.pool;
    if (bucket.is_window) {
      AddPolicy(name, bucket.tokens / kOneToken, bucket.period);
    } else {
      AddRatePolicy(name, bucket);
    }
    // This policy is the capacity, with the time that it takes to fill.
    if (bucket.pool.empty() && !bucket.is_window && bucket.tokens > 0) {
      AddPolicy("burst", bucket.burst / kOneToken,
                std::max<std::uint64_t>(SecondsToGain(bucket, bucket.burst), 1));
    }
    if (bucket.remaining.has_value()) {
      AddBalance(name, bucket, *bucket.remaining);
    }
  }

  RateLimitHeaders Finish() const { return {fmt::to_string(policy_), fmt::to_string(limit_)}; }

 private:
  static fmt::appender BeginItem(fmt::memory_buffer& header) {
    if (header.size() > 0) {
      header.append(std::string_view(", "));
    }
    return fmt::appender(header);
  }

  void AddPolicy(std::string_view name, WideNumber quota, WideNumber window) {
    fmt::format_to(BeginItem(policy_), FMT_COMPILE("\"{}\";q={};w={}"), name,
                   ClampToFieldInteger(quota), ClampToFieldInteger(window));
  }

  // The quota must be a whole number, so the window is the smallest multiple of the period in which
  // the bucket gains one.
  void AddRatePolicy(std::string_view name, const BucketHeaderState& bucket) {
    // A share is an odd number that keeps changing, so it is given per minute, and rounded if that
    // changes it by less than 1%.
    const std::uint64_t scale = bucket.is_leased ? 60 : 1;
    const MilliTokens tokens = bucket.tokens * scale;
    const bool may_round = bucket.is_leased && tokens >= 100 * kOneToken;
    const std::uint64_t periods =
        may_round ? 1 : kOneToken / std::gcd(tokens % kOneToken, kOneToken);
    AddPolicy(name, WideNumber{tokens} * periods / kOneToken,
              WideNumber{bucket.period} * scale * periods);
  }

  void AddBalance(std::string_view name, const BucketHeaderState& bucket, MilliTokens remaining) {
    const MilliTokens left = std::min(remaining, bucket.is_window ? bucket.tokens : bucket.burst);
    const fmt::appender out = fmt::format_to(BeginItem(limit_), FMT_COMPILE("\"{}\";r={}"), name,
                                             ClampToFieldInteger(left / kOneToken));
    if (bucket.retry_seconds.has_value()) {
      fmt::format_to(out, FMT_COMPILE(";t={}"), *bucket.retry_seconds);
    } else if (bucket.is_window || bucket.tokens > 0) {
      fmt::format_to(out, FMT_COMPILE(";t={}"), SecondsUntilMore(bucket, remaining));
    }
  }

  fmt::memory_buffer policy_;
  fmt::memory_buffer limit_;
};

// Returns the emptiest bucket of each pool, for up to kRateLimitItemsMax pools, in their order.
std::vector<const BucketHeaderState*> SelectBuckets(std::span<const BucketHeaderState> buckets) {
  std::vector<const BucketHeaderState*> ranked;
  ranked.reserve(buckets.size());
  for (const BucketHeaderState& bucket : buckets) {
    ranked.push_back(&bucket);
  }
  const auto rank = [](const BucketHeaderState* bucket) {
    return std::tuple(-bucket->retry_seconds.value_or(0),
                      bucket->remaining.value_or(kMilliTokensMax), bucket);
  };
  std::sort(ranked.begin(), ranked.end(),
            [&rank](const auto* left, const auto* right) { return rank(left) < rank(right); });
  std::vector<const BucketHeaderState*> selected;
  for (const BucketHeaderState* bucket : ranked) {
    const auto has_same_pool = [bucket](const auto* other) { return other->pool == bucket->pool; };
    if (selected.size() < kRateLimitItemsMax &&
        std::none_of(selected.begin(), selected.end(), has_same_pool)) {
      selected.push_back(bucket);
    }
  }
  std::sort(selected.begin(), selected.end());
  return selected;
}

}  // namespace

RateLimitHeaders FormatRateLimitHeaders(std::span<const BucketHeaderState> buckets) {
  HeaderWriter writer;
  if (buckets.size() == 1) {
    writer.Add(buckets.front());
  } else {
    for (const BucketHeaderState* bucket : SelectBuckets(buckets)) {
      writer.Add(*bucket);
    }
  }
  return writer.Finish();
}

}  // namespace holdfast
