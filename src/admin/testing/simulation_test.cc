#include "admin/testing/simulation.h"

#include <cstdint>
#include <map>
#include <string>

#include <gtest/gtest.h>

#include "common/base/planted.h"
#include "tests/support/scale.h"

namespace holdfast::admin {
namespace {

constexpr std::uint32_t kSeeds = 100;

TEST(Administrators, KeepTheirRulesUnderFaults) {
  const std::uint32_t seeds = testing_support::Scaled(kSeeds, 4U);
  std::map<std::string, int> events;
  for (std::uint32_t seed = 1; seed <= seeds; ++seed) {
    const SimulationResult result = SimulateAdministrators(seed);
    EXPECT_EQ(result.violation, "") << "seed " << seed << "\n" << result.trace;
    for (const auto& [event, count] : result.events) {
      events[event] += count;
    }
  }
  for (const char* event : {"found",
                            "add",
                            "remove",
                            "move",
                            "repair",
                            "replace-ca",
                            "region add",
                            "region remove",
                            "identity add",
                            "identity rotate",
                            "identity revoke",
                            "identity set",
                            "identity remove",
                            "identity sync",
                            "crash",
                            "wipe",
                            "interruption",
                            "pause",
                            "takeover",
                            "old folder",
                            "refusal of a second command",
                            "restore beside a quorum",
                            "restore of a region",
                            "loss of a region"}) {
    EXPECT_GE(events[event], static_cast<int>(seeds / 25)) << event;
  }
}

#ifdef HOLDFAST_PLANTED_BUGS
TEST(Administrators, EachPlantedBugBreaksItsRule) {
  for (const auto& [bug, rule] : std::map<Bug, std::string>{
           {Bug::kQuorumYieldsToRecovery, "a quorum yields to no recovery that did not know of it"},
           {Bug::kRegionsFromFolder, "no revoked token works"},
           {Bug::kNewLogSkipsBlock, "no lock has two holders"},
           {Bug::kNewLogIgnoresCeilings, "fencing tokens rise"},
           {Bug::kSyncTrustsSource, "no token is revoked by mistake"},
           {Bug::kCopyOmitsRevocations, "a new region refuses revoked tokens"},
           {Bug::kIgnoresClaim, "one command changes at a time"},
           {Bug::kFoundsListedRegion, "no second log is founded"},
           {Bug::kNewCaOutlastsDeparture, "new CAs lock all other machines out"}}) {
    const PlantBug planted(bug);
    std::uint32_t seed = 1;
    while (seed <= kSeeds && SimulateAdministrators(seed).violation != rule) {
      ++seed;
    }
    EXPECT_LE(seed, kSeeds) << rule;
  }
}
#endif

}  // namespace
}  // namespace holdfast::admin
