// Tests the placement of voters for every small layout of regions, and after each removal.
#include "service/cluster/setup/sites.h"

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include <fmt/core.h>
#include <gtest/gtest.h>

namespace holdfast::cluster {
namespace {

Manifest CreateRegion(std::size_t number, std::size_t size) {
  Manifest region;
  region.region = fmt::format("r{}", number);
  for (std::size_t i = 0; i < size; ++i) {
    const std::string name = fmt::format("r{}-{}", number, i);
    region.machines.push_back({name, name + ".example"});
  }
  return region;
}

Sites CreateSites(const std::vector<std::size_t>& sizes, bool has_witness,
                  const std::set<std::string>& running = {}) {
  Sites sites;
  sites.global.region = kGlobalName;
  sites.global.round_trip = Millis(150);
  for (const std::size_t size : sizes) {
    sites.regions.push_back(CreateRegion(sites.regions.size(), size));
  }
  const Machines witness = VotersOn({{"w", "w.example"}});
  sites.global.machines = sites.PlaceVoters(has_witness ? witness : Machines(), running);
  sites.Link();
  return sites;
}

std::string NamesOf(const Machines& machines) {
  std::string names;
  for (const Machine& machine : machines) {
    names += (names.empty() ? "" : " ") + machine.name;
  }
  return names;
}

// Unlike Sites, it tells the site from the machine's name.
bool SurvivesAnySite(const Machines& voters) {
  const auto site = [](const Machine& voter) { return voter.name.substr(0, voter.name.find('-')); };
  return std::ranges::all_of(voters, [&](const Machine& lost) {
    const auto is_left = [&](const Machine& voter) { return site(voter) != site(lost); };
    return 2 * std::ranges::count_if(voters, is_left) > std::ssize(voters);
  });
}

TEST(SitesTest, TheUsualLayouts) {
  EXPECT_EQ(NamesOf(CreateSites({3, 3}, true).global.machines), "r0-0 r1-0 w r0-1 r1-1");
  EXPECT_EQ(NamesOf(CreateSites({1, 1, 1}, false).global.machines), "r0-0 r1-0 r2-0");
  EXPECT_EQ(NamesOf(CreateSites({3, 3}, true, {"r0"}).global.machines), "r0-0 r1-0 w");
  EXPECT_EQ(NamesOf(CreateSites({3, 3}, true).regions[1].voters), "r1-0 r1-1 r0-0 w r0-1");
  EXPECT_NE(CreateSites({3, 3}, false).DescribeImbalance(), "");
}

TEST(SitesTest, NoSiteHasHalfWhileThereAreThree) {
  for (std::size_t count = 2; count <= 9; ++count) {
    for (std::size_t shape = 0; shape < (2U << count); ++shape) {
      std::vector<std::size_t> sizes;
      for (std::size_t i = 0; i < count; ++i) {
        sizes.push_back((shape >> i & 1U) == 0 ? 1 : 3);
      }
      Sites sites = CreateSites(sizes, count == 2 || (shape >> count) != 0);
      ASSERT_TRUE(sites.Check().ok());
      sites.regions.push_back(CreateRegion(count, 3));
      for (const Machines& voters :
           {sites.global.machines, sites.VotersWith(sites.regions.back())}) {
        ASSERT_TRUE(SurvivesAnySite(voters)) << NamesOf(voters);
        sites.global.machines = voters;
        ASSERT_EQ(sites.DescribeImbalance(), "");
      }
      ASSERT_EQ(sites.VotersWith(sites.regions.back()), sites.global.machines);
      for (const Manifest& region : sites.regions) {
        const Machines left = sites.VotersWithout(region.region);
        ASSERT_TRUE(SurvivesAnySite(left)) << NamesOf(left);
        ASSERT_EQ(NamesOf(left).find(region.region + "-"), std::string::npos);
      }
    }
  }
}

TEST(SitesTest, ThePromotionAfterAOneWayCutTakesAtMostTwoValidities) {
  EXPECT_EQ(ElectionTimeoutFor(Millis(10)), Millis(500));
  EXPECT_EQ(ValidityFor(Millis(120)), Seconds(6));
  for (Duration round_trip = Millis(1); round_trip <= kRoundTripMax; round_trip += Millis(1)) {
    const Duration validity = ValidityFor(round_trip);
    const Duration election = 4 * ElectionTimeoutFor(round_trip) + 3 * round_trip;
    const Duration takeover = validity + validity / 50 + Millis(50) + 2 * round_trip;
    EXPECT_LE(election + takeover, 2 * validity) << ToMillis(round_trip) << " ms";
  }
}

}  // namespace
}  // namespace holdfast::cluster
