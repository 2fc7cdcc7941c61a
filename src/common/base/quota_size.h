// The unit of quota that the coordinator, its agents and their buckets share. It is an integer, so
// that no token is lost or gained by rounding when quota moves.
#pragma once

#include <cstdint>

namespace holdfast {

// Thousandths of a token. A request costs 1,000 by default.
using MilliTokens = std::uint64_t;

inline constexpr MilliTokens kOneToken = 1000;
// The largest rate per second, burst, reserve or cost, which is 10^12 tokens.
inline constexpr MilliTokens kMilliTokensMax = 1'000'000'000'000'000;

struct QuotaSize {
  MilliTokens rate = 0;  // Per second.
  MilliTokens burst = 0;
  bool operator==(const QuotaSize&) const = default;
};

}  // namespace holdfast
