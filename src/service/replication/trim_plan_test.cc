#include "service/replication/trim_plan.h"

#include <gtest/gtest.h>

namespace holdfast::engine {
namespace {

PeerState Live(std::uint64_t snapshot, std::string zone = "") {
  PeerState node;
  node.record.zone = std::move(zone);
  node.record.snapshot_index = snapshot;
  node.alive = true;
  return node;
}

PeerState Silent(std::uint64_t snapshot, std::string zone = "") {
  PeerState node = Live(snapshot, std::move(zone));
  node.alive = false;
  return node;
}

// Returns 0 if the log, which ends with entry 1000, is not trimmed.
std::uint64_t TrimmedTo(const std::vector<PeerState>& nodes, TrimLimits limits = {}) {
  limits.last_index = 1000;
  return PlanTrim(nodes, limits).value_or(TrimPlan{}).first_index;
}

TEST(TrimPlan, WaitsForEveryLiveNodeButNotForSilentOnes) {
  EXPECT_EQ(TrimmedTo({Live(900), Live(800), Live(850)}), 801U);
  EXPECT_EQ(TrimmedTo({Live(900), Live(800), Live(0)}), 0U);
  EXPECT_EQ(TrimmedTo({Live(900), Live(800), Silent(0)}), 801U);
  EXPECT_EQ(TrimmedTo({}), 0U);
}

TEST(TrimPlan, NeedsAMajorityOfLiveSnapshots) {
  EXPECT_EQ(TrimmedTo({Live(900), Live(800), Silent(950), Silent(0), Silent(0)}), 0U);
  EXPECT_EQ(TrimmedTo({Live(900), Live(800), Live(950), Silent(0), Silent(0)}), 801U);
  EXPECT_EQ(TrimmedTo({Live(900), Live(800)}, {.machines = 5}), 0U) << "three have no record yet";
}

TEST(TrimPlan, OnlyWithAnExternalEtcdDoesALargeLogGoWithoutAMajority) {
  const std::vector<PeerState> nodes{Live(900), Silent(0), Silent(0)};
  EXPECT_EQ(TrimmedTo(nodes), 0U);
  EXPECT_EQ(TrimmedTo(nodes, {.is_too_large = true}), 901U);
  EXPECT_EQ(TrimmedTo(nodes, {.machines = 3, .is_too_large = true, .is_overdue = true}), 0U);
}

TEST(TrimPlan, WaitsForASecondZoneUntilTheLogIsTooLarge) {
  const std::vector<PeerState> nodes{Live(900, "1"), Live(900, "1"), Silent(0, "2")};
  EXPECT_EQ(TrimmedTo(nodes, {.machines = 3}), 0U);
  EXPECT_EQ(TrimmedTo(nodes, {.machines = 3, .is_too_large = true}), 901U);
}

TEST(TrimPlan, AnOverdueLogLeavesBehindOnlyTheNodesThatBlockIt) {
  const std::vector<PeerState> nodes{Live(900), Live(900), Live(900), Live(500), Live(100)};
  EXPECT_EQ(TrimmedTo(nodes, {.first_index = 101, .is_too_large = true}), 0U);
  EXPECT_EQ(TrimmedTo(nodes, {.first_index = 101, .is_too_large = true, .is_overdue = true}), 501U);
}

TEST(TrimPlan, TheLastEntryStays) {
  EXPECT_EQ(TrimmedTo({Live(1000)}), 1000U);
  EXPECT_EQ(TrimmedTo({Live(1000)}, {.first_index = 1000}), 0U);
}

}  // namespace
}  // namespace holdfast::engine
