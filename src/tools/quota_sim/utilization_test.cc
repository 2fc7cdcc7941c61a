// Compares what three regions of three agents admit with what one ideal bucket would admit. The
// round trip is 150 ms, requests arrive at random, and the agents of a region get 80, 15 and 5 % of
// them. bench/quota_shares.py runs the same scenarios with real processes.
#include <algorithm>
#include <array>
#include <functional>
#include <random>

#include <gtest/gtest.h>

#include "tools/quota_sim/replay.h"
#include "tools/quota_sim/test_pool.h"

namespace holdfast::quota_sim {
namespace {

constexpr std::uint64_t kSeeds = 9;
constexpr std::array kAgentParts{0.8, 0.15, 0.05};

// Says which agent of which region has a load in which second of which run.
struct Place {
  std::uint64_t seed = 0;
  std::uint32_t second = 0;
  std::uint32_t region = 0;
  std::uint32_t agent = 0;
};

struct Utilization {
  double mean = 0;  // The part of the ideal bucket's admissions, over all seeds.
  double least = 1;
  double commands_per_second = 0;
};

// The parameter is the size of the pool.
class Targets : public testing::TestWithParam<QuotaSize> {
 protected:
  using Load = std::function<double(const Place&)>;  // In requests per second.

  // Returns an agent's load if its region has this part of the pool's rate.
  static double Skewed(const Place& place, double part_of_rate) {
    return static_cast<double>(GetParam().rate) / kOneToken * part_of_rate *
           kAgentParts[place.agent];
  }
  static double Steady(const Place& place) { return Skewed(place, 0.3); }

  static Demand Draw(const Load& load, std::uint64_t seed, std::uint32_t seconds) {
    std::mt19937_64 random(seed);
    Demand demand;
    demand.regions = {"a", "b", "c"};
    demand.seconds = seconds;
    for (std::uint32_t i = 0; i < 9 * seconds; ++i) {
      const Place place{seed, i / 9, i % 3, i / 3 % 3};
      const double mean = load(place);
      const auto requests = mean > 0 ? std::poisson_distribution<MilliTokens>(mean)(random) : 0;
      demand.rows.push_back({place.second, place.region, Tokens(requests), place.agent});
    }
    return demand;
  }

  // Measures the seconds from `begin` to `end`.
  static Utilization Measure(const Load& load, std::uint32_t begin, std::uint32_t end,
                             const std::vector<Partition>& partitions = {}) {
    core::PoolSpec spec;
    spec.limit = GetParam();
    spec.regions = {{"a", 1, {}}, {"b", 1, {}}, {"c", 1, {}}};
    Utilization result;
    for (std::uint64_t seed = 1; seed <= kSeeds; ++seed) {
      const Demand demand = Draw(load, seed, end);
      const Conditions conditions{Millis(150), partitions, seed};
      DemandPlayer player(spec, demand, conditions);
      for (std::uint32_t second = 0; second < begin; ++second) {
        player.PlayNextSecond();
      }
      const std::uint64_t commands = player.commands();
      Counts sum;
      for (std::uint32_t second = begin; second < end; ++second) {
        for (const Counts& region : player.PlayNextSecond()) {
          sum.asked += region.asked;
          sum.admitted += region.admitted;
        }
      }
      const MilliTokens unavoidable = RefusedByOneBucket(demand, spec.limit) -
                                      RefusedByOneBucket(Draw(load, seed, begin), spec.limit);
      const double part =
          static_cast<double>(sum.admitted) / static_cast<double>(sum.asked - unavoidable);
      result.mean += part / kSeeds;
      result.least = std::min(result.least, part);
      result.commands_per_second +=
          static_cast<double>(player.commands() - commands) / (end - begin) / kSeeds;
    }
    RecordProperty("mean_permille", static_cast<int>(1000 * result.mean));
    RecordProperty("least_permille", static_cast<int>(1000 * result.least));
    return result;
  }
};

INSTANTIATE_TEST_SUITE_P(Pools, Targets,
                         testing::Values(QuotaSize{Tokens(200), Tokens(400)}, kSize));

// The regular renewals of nine agents are 2.8 commands a second.
TEST_P(Targets, SteadyDemandAtNineTenthsOfTheRate) {
  const Utilization steady = Measure(Steady, 20, 80);
  EXPECT_GE(steady.least, 0.97);
  EXPECT_LE(steady.commands_per_second, 4.5);
}

TEST_P(Targets, SteadyDemandAtTwiceTheRate) {
  const Utilization flood = Measure([](const Place& place) { return Skewed(place, 0.67); }, 20, 80);
  EXPECT_GE(flood.least, 0.97);
  EXPECT_LE(flood.commands_per_second, 8);
}

TEST_P(Targets, TheFirstSecondsAfterAllDemandMovesToAnotherRegion) {
  const auto load = [](const Place& place) {
    return place.region == (place.second < 20 ? kA : kB) ? Skewed(place, 0.9) : 0;
  };
  EXPECT_GE(Measure(load, 20, 35).least, 0.95);
}

TEST_P(Targets, TheFirstSecondsAfterAPartitionHasHealed) {
  EXPECT_GE(Measure(Steady, 40, 55, {{"a", Seconds(20), Seconds(40)}}).least, 0.95);
}

// Each seed sends the burst to another agent.
TEST_P(Targets, MostOfTheBurstAtOneAgentAfterAQuietTime) {
  const auto load = [](const Place& place) {
    if (place.second < 40) {
      return place.second < 20 ? Steady(place) : 0;
    }
    const bool chosen = place.region * 3 + place.agent == place.seed % 9;
    return chosen ? 0.4 * static_cast<double>(GetParam().burst) / kOneToken : 0;
  };
  EXPECT_GE(Measure(load, 40, 42).least, 0.85);
}

}  // namespace
}  // namespace holdfast::quota_sim
