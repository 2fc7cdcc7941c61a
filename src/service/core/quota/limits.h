// Size limits and time constants of global quota.
#pragma once

#include <cstddef>
#include <cstdint>

#include "common/base/time.h"

namespace holdfast::core {

inline constexpr std::size_t kPoolsMax = std::size_t{1} << 20U;
inline constexpr std::size_t kPoolRegionsMax = 64;
inline constexpr std::size_t kLeasesPerPoolMax = 256;
inline constexpr std::size_t kQuotaAgentsMax = 4096;
inline constexpr std::size_t kOffersPerResponse = 1000;
inline constexpr std::size_t kReceiptsMax = 10'000;  // Per renewal.

inline constexpr Duration kQuotaLeaseMax = Seconds(60);
// The lease duration of an agent that has not been offered a lease yet.
inline constexpr Duration kLengthWithoutPools = Seconds(10);

// How long a reserve outlasts the agent's leases.
inline constexpr Duration kReserveTime = Seconds(60);

// Returns how long the service must count a lease that the agent may use for `length`. The two
// clocks may each drift by 2.5 %, in opposite directions. The result is rounded up.
constexpr Duration CountedFor(Duration length) {
  return Duration((length.count() * 1025 + 974) / 975);
}

}  // namespace holdfast::core
