// Runs the quota simulator with random faults over many seeds. Set HOLDFAST_QUOTA_SEEDS to run
// more.
#include <algorithm>
#include <cstdlib>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/planted.h"
#include "service/core/hash.h"
#include "tests/support/scale.h"
#include "tools/quota_sim/test_pool.h"

namespace holdfast::quota_sim {
namespace {

std::uint64_t Seeds() {
  const char* more = std::getenv("HOLDFAST_QUOTA_SEEDS");  // NOLINT(concurrency-mt-unsafe)
  return more == nullptr ? testing_support::Scaled(50U) : std::stoull(more);
}

Options LossyLinks(std::uint64_t seed) {
  Options options = ThreeRegions();
  options.seed = seed;
  options.link = {
      .delay = Millis(10), .jitter = Millis(90), .lost = 30, .repeated = 30, .late = Seconds(5)};
  return options;
}

// The demand moves between regions every minute, and its total equals the pool's rate.
TEST(Chaos, LossyLinksBreakNoRuleAndCostLittle) {
  double least = 1;
  for (std::uint64_t seed = 1; seed <= Seeds(); ++seed) {
    Simulation run(LossyLinks(seed));
    for (int minute = 0; minute < 10; ++minute) {
      SetLoads(run, minute % 2 == 0 ? 400 : 50, minute % 2 == 0 ? 50 : 400, 50);
      run.Run(Seconds(60));
    }
    ASSERT_EQ(run.violation(), "") << "seed " << seed;
    least = std::min(least, static_cast<double>(run.total().admitted) / (Tokens(500) * 600));
  }
  EXPECT_GE(least, 0.85);
  RecordProperty("least_percent", static_cast<int>(100 * least));
}

struct ChaosResult {
  std::string violation;    // The first rule that was broken, or empty.
  std::uint64_t trace = 0;  // A hash of the tokens and shares after each step.
};

// Injects every kind of fault in one run.
ChaosResult RunWithAllFaults(std::uint64_t seed) {
  Options options = LossyLinks(seed);
  std::mt19937_64 random(seed);
  const auto one_in = [&](std::uint64_t many) { return random() % many == 0; };
  const auto clock_error = [&] { return static_cast<std::int32_t>(random() % 26'000) - 25'000; };
  options.clock_errors = {clock_error(), clock_error(), clock_error()};
  options.service_clock_error = static_cast<std::int32_t>(random() % 50'000) - 25'000;
  options.link.jitter = Millis(static_cast<std::int64_t>(random() % 2000));
  options.spec.reserve = Tokens(random() % 3 * 200);
  options.spec.funded = one_in(2);
  options.idle_after = Seconds(2);
  if (one_in(2)) {  // Only a lease without a floor is returned.
    options.spec.regions = {{"a", 1, {}}, {"b", 1, {}}, {"c", 1, {}}};
    options.link.late = Seconds(20);
  }
  Simulation run(options);
  std::uint64_t trace = 0;
  for (int step = 0; step < 300; ++step) {
    const std::size_t region = random() % 3;
    if (one_in(4)) {
      const MilliTokens cost = Tokens(1 + random() % 20);
      run.agent(region).SetLoad(one_in(3) ? 0 : Tokens(random() % 1000), cost);
    }
    if (one_in(10)) {
      run.agent(region).Charge(Tokens(random() % 8000), run.now());
    }
    if (one_in(20)) {
      run.agent(region).RequestLease(Tokens(random() % 3000), run.now());
    }
    if (one_in(10)) {
      run.link(region).cut = !run.link(region).cut;
    }
    if (one_in(30)) {
      run.agent(region).Kill(run.now());
    }
    if (one_in(20)) {
      options.spec.limit = {Tokens(100 + random() % 900), Tokens(2000 + random() % 8000)};
      run.SetPool(options.spec);
    }
    if (one_in(40)) {
      run.Stop();
    } else if (one_in(5)) {
      run.FailOver();
    }
    run.Run(Millis(static_cast<std::int64_t>(random() % 4000)));
    for (const std::uint64_t value :
         {run.total().admitted, run.tokens(), run.size(region).rate, run.offers()}) {
      trace = core::Mix64(trace ^ value);
    }
  }
  return {.violation = run.violation(), .trace = trace};
}

TEST(Chaos, EverythingAtOnceBreaksNoRule) {
  for (std::uint64_t seed = 1; seed <= Seeds(); ++seed) {
    ASSERT_EQ(RunWithAllFaults(seed).violation, "") << "seed " << seed;
  }
}

// A refactoring must leave these unchanged. After a change of behaviour, take the new values from
// the output of this test.
TEST(Chaos, TracesAreTheRecordedOnes) {
  std::vector<std::uint64_t> traces;
  for (std::uint64_t seed = 1; seed <= 8; ++seed) {
    traces.push_back(RunWithAllFaults(seed).trace);
  }
  EXPECT_THAT(traces, testing::ElementsAre(17047568911921087949U, 1420477749542992338U,
                                           10161358847283065658U, 8381898149377182359U,
                                           12960240387317786296U, 15479191807054108318U,
                                           6075508928480305566U, 5761231700696574539U));
}

#ifdef HOLDFAST_PLANTED_BUGS
// kReceiptMakesTokens is left out, because these agents never overstate what they cut.
TEST(Chaos, PlantedBugsAreNoticed) {
  for (const Bug planted :
       {Bug::kRenewalRefills, Bug::kGrowthBringsTokens, Bug::kLeasesFromReceipt,
        Bug::kShrinksUnacknowledged, Bug::kAgentEndsWithoutDrift, Bug::kReserveEndsWithLease,
        Bug::kChangeRefillsPool, Bug::kForgetsLeasesAtFailover, Bug::kTransferKeepsBurst,
        Bug::kLateOfferRevivesPool, Bug::kResizeForgivesDebt}) {
    const PlantBug bug(planted);
    std::uint64_t seed = 1;
    while (seed <= 200 && RunWithAllFaults(seed).violation.empty()) {
      ++seed;
    }
    RecordProperty("seeds_" + std::to_string(static_cast<int>(planted)), static_cast<int>(seed));
    EXPECT_LE(seed, 200) << "bug " << static_cast<int>(planted);
  }
}
#endif

}  // namespace
}  // namespace holdfast::quota_sim
