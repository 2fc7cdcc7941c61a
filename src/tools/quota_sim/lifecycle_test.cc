// Follows a lease from its first request to its return: the pot, small pools, debts and idleness.
#include <cstddef>
#include <cstdint>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/planted.h"
#include "tools/quota_sim/test_pool.h"

namespace holdfast::quota_sim {
namespace {

Options WithoutFloors(QuotaSize size = kSize) {
  Options options;
  options.spec.limit = size;
  options.spec.regions = {{"a", 1, {}}, {"b", 1, {}}, {"c", 1, {}}};
  return options;
}

// The first agent needs two round trips. The others also wait for two of the agents that shrink.
TEST(Lifecycle, AFirstLeaseTakesRoundTripsAndNoTimer) {
  Options options = WithoutFloors();
  options.link.delay = Millis(1);
  Simulation run(options);
  run.Run(Seconds(2));
  for (const std::size_t region : {kA, kB, kC}) {
    run.agent(region).RequestLease(kOneToken, run.now());
    run.Run(Millis(region == kA ? 5 : 10));
    EXPECT_GE(run.agent(region).Balance(run.now()), Tokens(1000)) << region;
  }
  EXPECT_EQ(run.violation(), "");
}

TEST(Lifecycle, AFirstLeaseArrivesSoonWithoutNotifications) {
  Options options = WithoutFloors();
  options.link = {.delay = Millis(1), .notifies = false};
  Simulation run(options);
  run.Run(Seconds(2));
  run.agent(kA).RequestLease(0, run.now());
  run.Run(Millis(15));
  EXPECT_EQ(run.agent(kA).Balance(run.now()), kSize.burst);
}

TEST(Lifecycle, ASmallIdlePoolIsLeasedInWholeRequests) {
  Simulation run(WithoutFloors({100, Tokens(2)}));
  for (const std::size_t region : {kA, kB, kC}) {
    run.agent(region).AddRetriedRequest(1);
  }
  run.Run(Seconds(30));
  int whole = 0;
  for (const std::size_t region : {kA, kB, kC}) {
    whole += run.agent(region).Balance(run.now()) >= kOneToken ? 1 : 0;
  }
  EXPECT_EQ(whole, 2);
  EXPECT_EQ(run.violation(), "");
}

TEST(Lifecycle, RegionsTakeTurnsAtASmallPool) {
  Simulation run(WithoutFloors({100, Tokens(2)}));
  SetLoads(run, 1, 1, 1);
  run.Run(Seconds(1200));
  EXPECT_GE(run.total().admitted, Tokens(100)) << "the pool allows 122";
  for (const std::size_t region : {kA, kB, kC}) {
    EXPECT_GE(run.agent(region).counts().admitted, Tokens(20)) << region;
  }
  EXPECT_EQ(run.violation(), "");
}

TEST(Lifecycle, AnIdlePoolIsReturnedWithItsTokensAndCanBeLeasedAgain) {
  Simulation run(WithoutFloors());
  SetLoads(run, 4000, 0, 0);
  run.Run(Seconds(10));
  SetLoads(run, 0, 0, 0);
  run.Run(Seconds(595));
  EXPECT_EQ(run.size(kA), kSize);
  run.Run(Seconds(15));
  EXPECT_EQ(run.agent(kA).times_forgotten(), 1);
  EXPECT_THAT(run.pool().leases, testing::IsEmpty());
  EXPECT_EQ(run.pool().pot, kSize.burst);
  const std::uint64_t offers = run.offers();
  run.Run(Seconds(120));
  EXPECT_EQ(run.offers(), offers) << "the coordinator does not offer it again";
  run.agent(kA).RequestLease(kOneToken, run.now());
  run.Run(Millis(250));
  EXPECT_EQ(run.agent(kA).Balance(run.now()), kSize.burst);
  EXPECT_EQ(run.violation(), "");
}

TEST(IdlePools, AFloorOrAReserveKeepsTheLease) {
  Options reserved = WithoutFloors();
  reserved.spec.reserve = Tokens(100);
  for (Options options : {ThreeRegions(), reserved}) {
    options.idle_after = Seconds(5);
    Simulation run(options);
    run.agent(kA).RequestLease(kOneToken, run.now());
    run.Run(Seconds(120));
    EXPECT_GT(run.size(kA).burst, 0);
    EXPECT_EQ(run.agent(kA).times_forgotten(), 0);
  }
}

TEST(Debts, ADebtIsDemandAndOutlastsTheLease) {
  Simulation run(WithoutFloors());
  SetLoads(run, 4000, 0, 0);
  run.Run(Seconds(10));
  run.link(kB).cut = true;
  run.agent(kB).Charge(Tokens(5000), run.now());
  run.Run(Seconds(30));
  EXPECT_EQ(run.agent(kB).Debt(run.now()), Tokens(5000));
  run.link(kB).cut = false;
  run.Run(Seconds(90));
  EXPECT_EQ(run.agent(kB).Debt(run.now()), 0);
  EXPECT_EQ(run.violation(), "");
}

// Each of the following scenarios returns the first violation.

// B has a burst for its floor, which it spends and loses again and again. A has nearly all the
// rate.
std::string LoseAFloorRepeatedly() {
  Options options = WithoutFloors();
  options.spec.regions[kA].weight = 1000;
  options.spec.regions[kB].floor.burst = Tokens(3000);
  Simulation run(options);
  SetLoads(run, 4000, 4000, 0);
  for (int i = 0; i < 5; ++i) {
    run.Run(Seconds(5));
    run.link(kB).cut = true;
    run.Run(Seconds(30));
    run.link(kB).cut = false;
  }
  return run.violation();
}

// The backup does not know the lease of A, whose bucket is full.
std::string RestoreBehindALease() {
  Simulation run(WithoutFloors());
  const std::string backup = run.Backup();
  SetLoads(run, 1, 0, 0);
  run.Run(Seconds(20));
  run.link(kA).cut = true;
  run.Restore(backup);
  SetLoads(run, 1, 4000, 0);
  run.Run(Seconds(120));
  EXPECT_GT(run.agent(kB).counts().admitted, 0) << "the block ends";
  return run.violation();
}

// Every message is repeated up to a minute later. A returns the pool, which B then uses.
std::string RepeatOffersAfterAReturn() {
  Options options = WithoutFloors();
  options.idle_after = Seconds(2);
  options.link.repeated = 100;
  options.link.late = Seconds(60);
  Simulation run(options);
  SetLoads(run, 0, 400, 0);
  for (int i = 0; i < 10; ++i) {
    run.agent(kA).RequestLease(0, run.now());
    run.Run(Seconds(90));
  }
  EXPECT_GT(run.agent(kA).times_forgotten(), 0);
  return run.violation();
}

// Two saturated regions are charged in turn, so that their leases keep changing.
std::string ChargeWhileResizing() {
  Simulation run(WithoutFloors());
  for (std::size_t i = 0; i < 10; ++i) {
    SetLoads(run, 4000, 4000, i % 2 * 4000);
    run.agent(i % 2).Charge(Tokens(6000), run.now());
    run.Run(Seconds(10));
  }
  return run.violation();
}

struct Scenario {
  std::string (*run)();
  Bug bug;  // The planted bug that it exposes.
};

constexpr Scenario kScenarios[] = {{LoseAFloorRepeatedly, Bug::kPotRefillsAtFullRate},
                                   {RestoreBehindALease, Bug::kPotRefillsDuringBlock},
                                   {RepeatOffersAfterAReturn, Bug::kLateOfferRevivesPool},
                                   {ChargeWhileResizing, Bug::kResizeForgivesDebt}};

TEST(LifecycleScenarios, BreakNoRule) {
  for (const Scenario& scenario : kScenarios) {
    EXPECT_EQ(scenario.run(), "") << "the scenario of bug " << static_cast<int>(scenario.bug);
  }
}

#ifdef HOLDFAST_PLANTED_BUGS
TEST(LifecycleScenarios, ExposeTheirPlantedBugs) {
  for (const Scenario& scenario : kScenarios) {
    const PlantBug bug(scenario.bug);
    EXPECT_NE(scenario.run(), "") << "bug " << static_cast<int>(scenario.bug);
  }
}
#endif

}  // namespace
}  // namespace holdfast::quota_sim
