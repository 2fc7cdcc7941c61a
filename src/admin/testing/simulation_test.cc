#include "admin/testing/simulation.h"

#include <cstdint>
#include <map>
#include <string>

#include <gtest/gtest.h>

#include "common/base/planted.h"
#include "tests/support/scale.h"

namespace holdfast::admin {
namespace {

constexpr std::uint32_t kSeeds = 40;

TEST(Administrators, KeepTheirRulesUnderFaults) {
  const std::uint32_t first =
      getenv("FIRST") ? static_cast<unsigned>(atoi(getenv("FIRST"))) : 1;  // TMP
  const std::uint32_t count = getenv("COUNT") ? static_cast<unsigned>(atoi(getenv("COUNT")))
                                              : testing_support::Scaled(kSeeds, 4U);  // TMP
  std::map<std::string, int> events;
  for (std::uint32_t seed = first; seed < first + count; ++seed) {
    const SimulationResult result = SimulateAdministrators(seed);
    EXPECT_EQ(result.violation, "") << "seed " << seed << "\n" << result.trace;
    for (const auto& [event, n] : result.events) {
      events[event] += n;
    }
  }
  for (const auto& [event, n] : events)
    printf("%s=%d; ", event.c_str(), n);  // TMP
}

#ifdef HOLDFAST_PLANTED_BUGS
TEST(Administrators, EachPlantedBugBreaksItsRule) {
  for (const auto& [bug, rule] : std::map<Bug, std::string>{
           {Bug::kQuorumYieldsToRecovery, "a quorum yields to no recovery that did not know of it"},
           {Bug::kRegionsFromFolder, "no revoked token works"},
           {Bug::kNewLogSkipsBlock, "no lock has two holders"},
           {Bug::kSyncTrustsSource, "no token is revoked by mistake"},
           {Bug::kCopyOmitsRevocations, "a new region refuses revoked tokens"},
           {Bug::kIgnoresClaim, "one command changes at a time"},
           {Bug::kFoundsListedRegion, "no second log is founded"}}) {
    const PlantBug planted(bug);
    std::uint32_t seed = 1;
    while (seed <= 5 * kSeeds && SimulateAdministrators(seed).violation != rule) {
      ++seed;
    }
    printf("%s %u\n", rule.c_str(), seed);  // TMP
    EXPECT_LE(seed, 5 * kSeeds) << rule;
  }
}
#endif

}  // namespace
}  // namespace holdfast::admin
