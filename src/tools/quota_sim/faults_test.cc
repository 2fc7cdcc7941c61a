// Measures what a pool admits while messages are lost and regions, processes and leaders fail.
#include <algorithm>
#include <array>

#include <gtest/gtest.h>

#include "common/base/planted.h"
#include "service/core/quota/limits.h"
#include "tools/quota_sim/test_pool.h"

namespace holdfast::quota_sim {
namespace {

constexpr Duration kLease = Seconds(10);
const Duration kCounted = core::CountedFor(kLease);

class Faults : public testing::Test {
 protected:
  void TearDown() override { EXPECT_EQ(run_.violation(), ""); }

  // Moves the demand from A to B, and returns how long B takes to get 95 % of its target.
  static Duration MoveDemand(Simulation& run) {
    SetLoads(run, 50, 400, 50);
    return run.RunUntil([&] { return run.size(kB).rate >= Tokens(380); }, Seconds(60));
  }
  void CutAll(bool cut) {
    for (const std::size_t region : {kA, kB, kC}) {
      run_.link(region).cut = cut;
    }
  }
  // Runs for `time`, and returns what all regions admitted meanwhile.
  MilliTokens AdmittedWithin(Duration time) {
    const MilliTokens before = run_.total().admitted;
    run_.Run(time);
    return run_.total().admitted - before;
  }

  Simulation run_{ThreeRegions()};
};

TEST_F(Faults, ACutOffRegionsShareIsFreedAfterItsLeaseExpires) {
  Duration fastest = Seconds(60);
  Duration slowest{};
  for (int phase = 0; phase < 34; ++phase) {
    Options options = ThreeRegions();
    options.seed = static_cast<std::uint64_t>(phase);
    Simulation run(options);
    SetLoads(run, 400, 50, 50);
    run.Run(Seconds(60) + phase * Millis(100));
    run.link(kA).cut = true;
    const Duration took = MoveDemand(run);
    fastest = std::min(fastest, took);
    slowest = std::max(slowest, took);
    run.Run(kLease - std::min(took, kLease));
    const MilliTokens before = run.agent(kA).counts().admitted;
    run.Run(Seconds(20));
    EXPECT_EQ(run.agent(kA).counts().admitted, before) << "its lease has ended";
    EXPECT_EQ(run.violation(), "");
  }
  EXPECT_GE(fastest, kCounted - kLease / 3 - Millis(100)) << "it may have renewed a third before";
  EXPECT_LE(slowest, kCounted + Millis(500)) << "a batch, and what offers take";
  RecordProperty("slowest_ms", static_cast<int>(ToMillis(slowest)));
}

// Without notifications, offers still arrive with the regular renewals.
TEST_F(Faults, RateFollowsDemandWithoutNotifications) {
  Duration slowest{};
  for (int phase = 0; phase < 34; ++phase) {
    Options options = ThreeRegions();
    options.seed = static_cast<std::uint64_t>(phase);
    options.link.notifies = false;
    Simulation run(options);
    SetLoads(run, 400, 50, 50);
    run.Run(Seconds(60) + phase * Millis(100));
    slowest = std::max(slowest, MoveDemand(run));
    EXPECT_EQ(run.violation(), "");
  }
  EXPECT_LE(slowest, 4 * (kLease / 3 + Millis(40))) << "one reports, one gives, one takes";
  RecordProperty("slowest_ms", static_cast<int>(ToMillis(slowest)));
}

// The stream of notifications comes back later than the renewals do.
TEST_F(Faults, AnAgentThatWasCutOffGetsItsShareWithoutNotifications) {
  SetLoads(run_, 400, 50, 50);
  run_.Run(Seconds(60));
  run_.link(kA) = {.cut = true, .notifies = false};
  run_.Run(Seconds(20));
  run_.link(kA).cut = false;
  run_.RunUntil([&] { return run_.pool().leases.size() == 3; }, kLease);
  EXPECT_LE(run_.RunUntil([&] { return run_.size(kA).rate >= Tokens(380); }, kLease), Millis(700));
}

// A duplicate acknowledgement frees nothing twice, and a duplicate offer brings no tokens.
TEST_F(Faults, DuplicateMessagesChangeNothing) {
  Options options = ThreeRegions();
  options.link.repeated = 100;
  options.link.late = Seconds(9);
  Simulation run(options);
  for (int i = 0; i < 20; ++i) {
    SetLoads(run, 400, 50, 50);
    run.Run(Seconds(20));
    EXPECT_LE(MoveDemand(run), Seconds(5));
    run.Run(Seconds(20));
  }
  EXPECT_EQ(run.violation(), "");
}

TEST_F(Faults, TokensOfAProcessThatDiesBeforeItsReceiptAreLostAndNotDoubled) {
  SetLoads(run_, 1, 1, 1);
  run_.Run(Seconds(60));
  const QuotaSize before = run_.size(kB);
  SetLoads(run_, 1, 12'000, 1);
  run_.RunUntil([&] { return run_.size(kB).burst > before.burst; }, Seconds(10));
  const MilliTokens tokens = run_.tokens();
  const MilliTokens lost = run_.agent(kB).Balance(run_.now());
  EXPECT_GE(lost, Tokens(500));
  run_.agent(kB).Kill(run_.now());
  const MilliTokens admitted = AdmittedWithin(Seconds(10));
  EXPECT_LE(admitted, Tokens(500) * 10 + tokens - lost);
  EXPECT_GE(admitted, Tokens(430) * 10);
  EXPECT_GT(run_.size(kB).burst, before.burst) << "it goes on at the size that was offered";
}

// The new leader has the leases in its log, so it needs no waiting period.
TEST_F(Faults, AFailoverEndsNoLease) {
  SetLoads(run_, 400, 300, 200);
  run_.Run(Seconds(60));
  run_.Stop();
  MilliTokens admitted = AdmittedWithin(Seconds(3));
  run_.FailOver();
  admitted += AdmittedWithin(Seconds(27));
  EXPECT_GE(admitted, Tokens(500) * 30 * 99 / 100);
}

TEST_F(Faults, StrictRegionsStopWhenAllAreCutOff) {
  SetLoads(run_, 400, 300, 200);
  run_.Run(Seconds(60));
  CutAll(true);
  EXPECT_LE(AdmittedWithin(kLease), Tokens(5000));
  EXPECT_EQ(AdmittedWithin(Seconds(50)), 0);
  CutAll(false);
  const MilliTokens before = run_.total().admitted;
  const Duration took = run_.RunUntil([&] { return run_.total().admitted > before; }, Seconds(10));
  EXPECT_LE(took, Millis(2500));
  EXPECT_GE(AdmittedWithin(Seconds(10)), Tokens(8000)) << "the pot has refilled meanwhile";
  EXPECT_GE(AdmittedWithin(Seconds(10)), Tokens(4900));
}

// A region that is cut off for longer than a lease spends its reserve. The reserve then refills at
// a tenth of the rate, so it holds little if the region is cut off again soon.
TEST_F(Faults, BestEffortRegionsSpendTheirReservesOnce) {
  for (const bool funded : {true, false}) {
    Options options = ThreeRegions();
    options.spec.reserve = Tokens(500);
    options.spec.funded = funded;
    Simulation run(options);
    SetLoads(run, 100, 100, 100);
    run.Run(Seconds(120));
    SetLoads(run, 4000, 4000, 4000);
    const std::array regions = {kA, kB, kC};
    for (const MilliTokens most : {Tokens(500), Tokens(250)}) {
      std::array<MilliTokens, 3> before{};
      for (const std::size_t region : regions) {
        run.link(region).cut = true;
        before[region] = run.agent(region).counts().from_reserve;
      }
      run.Run(Seconds(60));
      for (const std::size_t region : regions) {
        const MilliTokens spent = run.agent(region).counts().from_reserve - before[region];
        EXPECT_LE(spent, most);
        EXPECT_GE(spent, most == Tokens(500) ? Tokens(499) : 0);
        run.link(region).cut = false;
      }
      run.Run(Seconds(5));
    }
    EXPECT_EQ(run.violation(), "");
    EXPECT_LE(run.worst_burst(), Tokens(funded ? 6000 : 7500));
  }
}

// The protocol uses no wall clock. Each boot clock may drift by 2.5 %.
TEST_F(Faults, ToleratesClockDriftOnlyWithinTheMargin) {
  const auto violation = [](std::int32_t region, std::int32_t service) {
    std::string first;
    for (int phase = 0; phase < 10 && first.empty(); ++phase) {
      Options options = ThreeRegions();
      options.clock_errors = {region};
      options.service_clock_error = service;
      Simulation run(options);
      SetLoads(run, 400, 50, 50);
      run.Run(Seconds(60) + phase * Millis(300));
      run.link(kA).cut = true;
      SetLoads(run, 400, 4000, 4000);
      run.Run(Seconds(20));
      first = run.violation();
    }
    return first;
  };
  EXPECT_EQ(violation(-10'000, 0), "");
  EXPECT_EQ(violation(-40'000, 0), "");
  EXPECT_EQ(violation(-25'000, 25'000), "");
  EXPECT_NE(violation(-80'000, 0), "");
}

TEST_F(Faults, ASmallerPoolShrinksItsLeasesAtOnce) {
  SetLoads(run_, 400, 300, 200);
  run_.Run(Millis(61'500));
  core::PoolSpec spec = ThreeRegions().spec;
  spec.limit = {Tokens(250), Tokens(3000)};
  run_.SetPool(spec);
  MilliTokens lowest = kSize.rate;
  const Duration took = run_.RunUntil(
      [&] {
        const std::array rates = {run_.size(kA).rate, run_.size(kB).rate, run_.size(kC).rate};
        lowest = std::min(lowest, *std::min_element(rates.begin(), rates.end()));
        return rates[0] + rates[1] + rates[2] <= Tokens(250);
      },
      Seconds(10));
  EXPECT_LE(took, Millis(3400));
  EXPECT_GE(lowest, Tokens(80)) << "none stops on the way";
  run_.Run(Seconds(1));
  EXPECT_EQ(run_.pool().in_force, spec.limit);
}

TEST_F(Faults, ASmallerPoolWaitsForARegionThatIsCutOff) {
  SetLoads(run_, 400, 300, 200);
  run_.Run(Seconds(61));
  run_.link(kA).cut = true;
  core::PoolSpec spec = ThreeRegions().spec;
  spec.limit = {Tokens(250), Tokens(3000)};
  run_.SetPool(spec);
  run_.Run(Seconds(3));
  EXPECT_GT(run_.pool().in_force.rate, spec.limit.rate);
  run_.Run(Seconds(8));
  EXPECT_EQ(run_.pool().in_force, spec.limit);
  EXPECT_GE(run_.size(kB).rate, Tokens(100)) << "what the lost region had is free";
}

TEST_F(Faults, ALargerPoolBringsNoTokens) {
  SetLoads(run_, 400, 400, 400);
  run_.Run(Seconds(60));
  core::PoolSpec spec = ThreeRegions().spec;
  spec.limit.burst = Tokens(60'000);
  run_.SetPool(spec);
  EXPECT_LE(AdmittedWithin(Seconds(10)), Tokens(5200)) << "little was in the pot";
}

// A leader that has lost the log leases everything again while a region is cut off.
TEST(ViolationDetection, DetectsALostLog) {
  Simulation run(ThreeRegions());
  SetLoads(run, 400, 300, 200);
  run.Run(Seconds(60));
  run.link(kA).cut = true;
  run.LoseLog();
  run.Run(Seconds(5));
  EXPECT_GT(run.size(kA).rate + run.size(kB).rate + run.size(kC).rate, kSize.rate);
  EXPECT_NE(run.violation(), "");
}

#ifdef HOLDFAST_PLANTED_BUGS
TEST(ViolationDetection, DetectsRenewalsThatRefillBuckets) {
  const PlantBug bug(Bug::kRenewalRefills);
  Simulation run(ThreeRegions());
  SetLoads(run, 4000, 4000, 4000);
  run.Run(Seconds(60));
  EXPECT_GT(run.worst_burst(), Tokens(60'000));
  EXPECT_NE(run.violation(), "");
}
#endif

}  // namespace
}  // namespace holdfast::quota_sim
