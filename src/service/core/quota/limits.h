// Bounds of the quota coordinator.
#pragma once

#include <cstddef>
#include <cstdint>

#include "common/base/time.h"

namespace holdfast::core {

inline constexpr std::size_t kPoolsMax = std::size_t{1} << 20U;
inline constexpr std::size_t kPoolRegionsMax = 64;
inline constexpr std::size_t kLeasesPerPoolMax = 256;
inline constexpr std::size_t kQuotaAgentsMax = 4096;
inline constexpr std::size_t kOffersPerAnswer = 1000;
inline constexpr std::size_t kReceiptsMax = 10'000;  // of one renewal

inline constexpr Duration kQuotaLeaseMax = Seconds(60);
// The length of an agent's leases until it is offered its first one.
inline constexpr Duration kLengthWithoutPools = Seconds(10);

// How much longer a reserve lasts than the leases (F of docs/QUOTA.md).
inline constexpr Duration kReserveTime = Seconds(60);

// How long the coordinator counts what an agent may use for `length`: both clocks may run 2.5 %
// wrong, in opposite directions. Rounded up.
constexpr Duration CountedFor(Duration length) {
  return Duration((length.count() * 1025 + 974) / 975);
}

}  // namespace holdfast::core
