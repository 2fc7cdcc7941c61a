// Measures how a pool is shared among regions when nothing fails.
#include <algorithm>
#include <array>

#include <gtest/gtest.h>

#include "tools/quota_sim/test_pool.h"

namespace holdfast::quota_sim {
namespace {

class Shares : public testing::Test {
 protected:
  void TearDown() override { EXPECT_EQ(run_.violation(), ""); }

  Simulation run_{ThreeRegions()};
};

TEST_F(Shares, SteadySkewIsServed) {
  SetLoads(run_, 400, 50, 50);
  run_.Run(Seconds(10));
  const Counts before = run_.total();
  run_.Run(Seconds(60));
  EXPECT_LT(run_.total().refused() - before.refused(), Tokens(500) * 60 / 100);
  EXPECT_GE(run_.size(kA).rate, Tokens(380));
}

TEST_F(Shares, RegionsThatWantMoreThanThereIsGetAllOfIt) {
  SetLoads(run_, 4000, 4000, 4000);
  run_.Run(Seconds(10));
  const Counts before = run_.total();
  run_.Run(Seconds(600));
  EXPECT_GE(run_.total().admitted - before.admitted, Tokens(500) * 600 * 97 / 100);
}

// A lease needs a first request, so the test begins with a light load.
TEST_F(Shares, AllRegionsTogetherGetOneBurst) {
  SetLoads(run_, 1, 1, 1);
  run_.Run(Seconds(60));
  SetLoads(run_, 4000, 4000, 4000);
  const Counts before = run_.total();
  run_.Run(Seconds(1));
  const MilliTokens first = run_.total().admitted - before.admitted;
  EXPECT_LE(first, Tokens(6500));
  EXPECT_GE(first, Tokens(6300));
  run_.Run(Seconds(29));
  const MilliTokens all = run_.total().admitted - before.admitted;
  EXPECT_LE(all, Tokens(21'000));
  EXPECT_GE(all, Tokens(20'500));
  RecordProperty("first", static_cast<int>(first / kOneToken));
  RecordProperty("all", static_cast<int>(all / kOneToken));
}

TEST_F(Shares, AHotRegionGetsTheIdleTokensOfTheOthers) {
  SetLoads(run_, 1, 1, 1);
  run_.Run(Seconds(60));
  SetLoads(run_, 12'000, 0, 0);
  const Counts before = run_.total();
  run_.Run(Seconds(30));
  const MilliTokens admitted = run_.total().admitted - before.admitted;
  EXPECT_GE(admitted, Tokens(19'000));
  EXPECT_LE(admitted, Tokens(21'000));
  RecordProperty("admitted", static_cast<int>(admitted / kOneToken));
}

// The demand moves at each phase between two renewals.
TEST_F(Shares, RateFollowsDemandThatMoves) {
  Duration slowest{};
  for (int phase = 0; phase < 34; ++phase) {
    Options options = ThreeRegions();
    options.seed = static_cast<std::uint64_t>(phase);
    Simulation run(options);
    SetLoads(run, 400, 50, 50);
    run.Run(Seconds(60) + phase * Millis(100));
    SetLoads(run, 50, 400, 50);
    const Duration took =
        run.RunUntil([&] { return run.size(kB).rate >= Tokens(380); }, Seconds(20));
    slowest = std::max(slowest, took);
    EXPECT_EQ(run.violation(), "");
  }
  EXPECT_LE(slowest, Millis(4700)) << "an early renewal, a regular one, and what offers take";
  RecordProperty("slowest_ms", static_cast<int>(ToMillis(slowest)));
}

TEST_F(Shares, ALargeCostGetsItsBurst) {
  SetLoads(run_, 1, 1, 1);
  run_.Run(Seconds(60));
  run_.agent(kA).AddRetriedRequest(Tokens(2500));
  run_.Run(Seconds(4));
  EXPECT_FALSE(run_.agent(kA).has_pending_request());
}

TEST_F(Shares, LargeCostsGetTheBurstOneAfterAnother) {
  SetLoads(run_, 1, 1, 1);
  run_.Run(Seconds(60));
  run_.agent(kA).AddRetriedRequest(Tokens(4000));
  run_.Run(Millis(100));
  run_.agent(kB).AddRetriedRequest(Tokens(4000));
  run_.Run(Seconds(30));
  EXPECT_FALSE(run_.agent(kA).has_pending_request());
  EXPECT_FALSE(run_.agent(kB).has_pending_request());
}

TEST_F(Shares, ARegionThatWasHotLeavesTheOthersTheirBursts) {
  SetLoads(run_, 12'000, 1, 1);
  run_.Run(Seconds(30));
  SetLoads(run_, 0, 1, 1);
  run_.Run(Seconds(10));
  EXPECT_GE(run_.size(kB).rate, Tokens(150)) << "the rate at once";
  run_.Run(Seconds(180));
  EXPECT_GE(run_.size(kB).burst, Tokens(1500)) << "the burst when the peak is forgotten";
}

constexpr std::array<std::array<MilliTokens, 3>, 9> kSteadyLoads{{{100, 50, 0},
                                                                  {150, 150, 150},
                                                                  {170, 170, 170},
                                                                  {400, 50, 50},
                                                                  {400, 300, 200},
                                                                  {520, 0, 0},
                                                                  {600, 100, 100},
                                                                  {900, 50, 20},
                                                                  {4000, 4000, 4000}}};

TEST_F(Shares, SteadyDemandMovesNothing) {
  for (const auto& [a, b, c] : kSteadyLoads) {
    SetLoads(run_, a, b, c);
    run_.Run(Seconds(720));  // The smallest excess takes 600 s to spend the burst.
    const std::uint64_t before = run_.offers();
    run_.Run(Seconds(120));
    EXPECT_EQ(run_.offers(), before) << a << " " << b << " " << c;
  }
}

// A fluctuating load causes less than one offer per second and loses almost no capacity.
TEST_F(Shares, UnevenDemandMovesLittle) {
  for (const auto& [a, b, c] : kSteadyLoads) {
    Options options = ThreeRegions();
    options.uneven = true;
    Simulation run(options);
    SetLoads(run, a, b, c);
    run.Run(Seconds(120));
    const std::uint64_t offers = run.offers();
    const MilliTokens admitted = run.total().admitted;
    run.Run(Seconds(120));
    EXPECT_LE(run.offers() - offers, 120u) << a << " " << b << " " << c;
    // The floors of idle regions, 15 each, are not lent.
    const MilliTokens could = std::min<MilliTokens>(a + b + c, b + c == 0 ? 470 : 500);
    EXPECT_GE(run.total().admitted - admitted, Tokens(could * 120) * 97 / 100)
        << a << " " << b << " " << c;
  }
}

}  // namespace
}  // namespace holdfast::quota_sim
