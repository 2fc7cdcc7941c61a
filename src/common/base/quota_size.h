// How much of a quota: the unit that the coordinator, its agents and their buckets share. Integers
// only, so that what is taken here is exactly what is given there.
#pragma once

#include <cstdint>

namespace holdfast {

// Thousandths of a token. A request costs 1,000 unless it says otherwise.
using MilliTokens = std::uint64_t;

inline constexpr MilliTokens kOneToken = 1000;
// Of a rate for one second, a burst, a reserve and a cost: 10^12 tokens.
inline constexpr MilliTokens kMilliTokensMax = 1'000'000'000'000'000;

struct QuotaSize {
  MilliTokens rate = 0;  // for one second
  MilliTokens burst = 0;
  bool operator==(const QuotaSize&) const = default;
};

}  // namespace holdfast
