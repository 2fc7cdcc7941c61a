// Formats the values of RateLimit and RateLimit-Policy, the HTTP headers of
// draft-ietf-httpapi-ratelimit-headers-10. Servers, agents and the client library share this code.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "common/base/quota_size.h"
#include "common/base/time.h"

namespace holdfast {

// Proxies and HTTP clients limit the size of headers, so these name at most this many pools.
inline constexpr std::size_t kRateLimitItemsMax = 8;

// A bucket whose limit is known.
struct BucketHeaderState {
  // A valid pool name, which then needs no escapes. It is empty if the request has only one price.
  std::string_view pool{};
  // A window admits `tokens` and lasts `period` seconds. A token bucket gains that much in that
  // time, and holds `burst`.
  MilliTokens tokens = 0;
  std::uint64_t period = 0;
  MilliTokens burst = 0;
  bool is_window = false;
  bool is_leased = false;
  // It is absent if nothing is known about the bucket. RateLimit then leaves the bucket out.
  std::optional<MilliTokens> remaining{};
  MilliTokens debt = 0;
  Duration reset_after{};
  // The seconds until a retry, if this bucket has refused the request.
  std::optional<std::int64_t> retry_seconds{};
};

// An empty value means that the header is omitted.
struct RateLimitHeaders {
  std::string policy;
  std::string limit;
};

// A bucket without a pool name has the policy "rate", and "burst" too if it is a token bucket.
// Otherwise each pool has one item of its name. If buckets must be left out, the emptiest stay.
RateLimitHeaders FormatRateLimitHeaders(std::span<const BucketHeaderState> buckets);

}  // namespace holdfast
