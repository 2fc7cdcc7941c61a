// The test fixture from docs/internals/protocols/quota.md: three regions share 500 tokens per
// second and a burst of 6,000.
#pragma once

#include <cstddef>

#include "common/base/quota_size.h"
#include "tools/quota_sim/simulation.h"

namespace holdfast::quota_sim {

constexpr MilliTokens Tokens(MilliTokens tokens) {
  return tokens * kOneToken;
}

inline constexpr std::size_t kA = 0;
inline constexpr std::size_t kB = 1;
inline constexpr std::size_t kC = 2;
inline constexpr QuotaSize kSize{Tokens(500), Tokens(6000)};

inline Options ThreeRegions() {
  const QuotaSize floor{Tokens(15), Tokens(300)};
  Options options;
  options.spec.limit = kSize;
  options.spec.regions = {{"a", 1, floor}, {"b", 1, floor}, {"c", 1, floor}};
  return options;
}

inline void SetLoads(Simulation& run, MilliTokens a, MilliTokens b, MilliTokens c) {
  run.agent(kA).SetLoad(Tokens(a), kOneToken);
  run.agent(kB).SetLoad(Tokens(b), kOneToken);
  run.agent(kC).SetLoad(Tokens(c), kOneToken);
}

}  // namespace holdfast::quota_sim
