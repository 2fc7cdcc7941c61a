#include "service/cluster/setup/layout.h"

#include <gtest/gtest.h>

namespace holdfast::cluster {
namespace {

Machines Hosts(const char* text) {
  return *ParseMachines(text, "hosts");
}

LayoutRequest TwoRegions(Machines first) {
  return {.regions = {{"eu", std::move(first)}, {"us", Hosts("d,e,f")}},
          .witnesses = Hosts("g"),
          .round_trip = Millis(80)};
}

TEST(Layout, NewRegionsGetFiveVoters) {
  const Result<Layout> layout = PlanLayout(TwoRegions(Hosts("a,b,c")), {}, {});
  ASSERT_TRUE(layout.ok()) << layout.error().message;
  EXPECT_EQ(layout->ListManifests().front().machines, VotersOn(Hosts("a,d,g,b,e")));
}

TEST(Layout, ARunningClusterBecomesARegionWithOneVoter) {
  Manifest running;
  running.machines = Hosts("a,b,c");
  SetIdentity(running, {"shop", "user"});
  const Result<Layout> layout =
      PlanLayout(TwoRegions({}), {.cluster = running}, {.in_log = {"shop"}});
  ASSERT_TRUE(layout.ok()) << layout.error().message;
  EXPECT_EQ(layout->converted, "eu");
  const std::vector<Manifest> manifests = layout->ListManifests();
  EXPECT_EQ(manifests[0].machines, VotersOn(Hosts("a,d,g")));
  EXPECT_EQ(manifests[1].machines, running.machines);
  EXPECT_EQ(manifests[2].identities.size(), running.identities.size() - 1);
}

TEST(Layout, TheWitnessesOfAGlobalClusterThatHasRunStay) {
  const Layout existing = *PlanLayout(TwoRegions(Hosts("a,b,c")), {}, {});
  const LayoutRequest request{.witnesses = Hosts("h")};
  EXPECT_TRUE(PlanLayout(request, existing, {}).ok());
  EXPECT_EQ(PlanLayout(request, existing, {.have_run = {kGlobalName}}).error().field, "--witness");
}

}  // namespace
}  // namespace holdfast::cluster
