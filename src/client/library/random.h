// Where the client gets unpredictable bits from: request ids, client ids and jitter. The real
// client draws from the CSPRNG, the simulator from its seed.
#pragma once

#include <cstdint>
#include <cstring>

#include "common/base/id.h"
#include "common/base/time.h"

namespace holdfast::client {

class RandomSource {
 public:
  virtual ~RandomSource() = default;
  virtual Id128 Draw() = 0;
};

// Returns a number below `bound`, which must not be zero.
inline std::uint64_t DrawBelow(RandomSource& random, std::uint64_t bound) {
  const Id128 bits = random.Draw();
  std::uint64_t number = 0;
  std::memcpy(&number, bits.data(), sizeof(number));
  return number % bound;
}

// A duration in [low, high].
inline Duration DrawBetween(RandomSource& random, Duration low, Duration high) {
  if (high <= low) {
    return low;
  }
  const auto span = static_cast<std::uint64_t>((high - low).count()) + 1;
  return low + Duration(static_cast<std::int64_t>(DrawBelow(random, span)));
}

}  // namespace holdfast::client
