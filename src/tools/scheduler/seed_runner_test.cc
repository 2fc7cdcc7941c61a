// Tests of the flags and the seed loops that the simulator programs share.
#include "tools/scheduler/seed_runner.h"

#include <atomic>
#include <map>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace holdfast::sim {
namespace {

using testing::ElementsAre;
using testing::Pair;

struct FakeResult {
  std::string violation;
  std::uint64_t trace = 0;
};

// Returns "FIRST+SEEDS", or the exit code if the flags are refused.
std::string ParseSeeds(std::vector<const char*> flags) {
  std::string parsed;
  const auto run = [&](const SeedOptions& options) {
    parsed = std::to_string(options.first) + "+" + std::to_string(options.seeds);
    return 0;
  };
  flags.insert(flags.begin(), "sim");
  const int code = RunSimulatorProgram({"sim", "", {.seeds = 7}, {}, {}, run}, flags);
  return code == 0 ? parsed : std::to_string(code);
}

TEST(SeedRunner, FlagsChooseTheSeeds) {
  EXPECT_EQ(ParseSeeds({}), "1+7");
  EXPECT_EQ(ParseSeeds({"--first", "12"}), "12+7");
  EXPECT_EQ(ParseSeeds({"--seed", "12"}), "12+1");
  EXPECT_EQ(ParseSeeds({"--seed", "12", "--seeds", "3"}), "12+3");
  EXPECT_EQ(ParseSeeds({"--seed", "12", "--first", "3"}), "64");
  EXPECT_EQ(ParseSeeds({"--seeds", "0"}), "64");
  EXPECT_EQ(ParseSeeds({"--jobs", "0"}), "64");
  EXPECT_EQ(ParseSeeds({"--twice", "101"}), "64");
}

TEST(SeedRunner, RecordsEachSeedOnceAndFindsNondeterminism) {
  std::atomic<std::uint64_t> calls = 0;
  const auto simulate = [&](std::uint64_t seed) {
    const std::uint64_t call = ++calls;
    return FakeResult{seed == 99 ? "broken" : "", seed >= 101 ? call : 0};
  };
  std::multimap<std::uint64_t, std::string> violations;
  const std::uint64_t run_twice =
      RunSeeds({.first = 99, .seeds = 4, .jobs = 3, .twice_percent = 2}, simulate,
               [&](std::uint64_t seed, const FakeResult& result) {
                 violations.emplace(seed, result.violation);
               });
  EXPECT_EQ(run_twice, 2U);
  EXPECT_EQ(calls, 6U);
  EXPECT_THAT(violations,
              ElementsAre(Pair(99, "broken"), Pair(100, ""),
                          Pair(101, "the same seed gave a different run"), Pair(102, "")));
}

TEST(SeedRunner, EveryRoundMustCatchThePlantedBug) {
  std::vector<std::uint64_t> tried;
  const auto violation_of = [&](std::uint64_t seed) {
    tried.push_back(seed);
    return seed == 2 || seed == 4 ? "broken" : "";
  };
  SeedOptions options{.seeds = 3, .seeds_given = true, .rounds = 2};
  EXPECT_TRUE(CatchPlantedBug(options, "bug", Bug::kWakesAll, violation_of));
  EXPECT_THAT(tried, ElementsAre(1, 2, 4));
  options.rounds = 3;
  EXPECT_FALSE(CatchPlantedBug(options, "bug", Bug::kWakesAll, violation_of));
}

}  // namespace
}  // namespace holdfast::sim
