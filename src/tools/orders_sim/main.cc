// `holdfast-orders-sim`: lives of the order service from seeds, and the bugs that they must find.
#include <array>
#include <string>
#include <vector>

#include <fmt/core.h>

#include "common/base/log.h"
#include "common/base/planted.h"
#include "common/cmdline/command_line.h"
#include "tools/orders_sim/simulation.h"

namespace holdfast::orders {
namespace {

struct Plant {
  const char* name;
  Bug bug;
  const char* rule;  // that has to object
};
constexpr std::array<Plant, 8> kPlants = {{
    {"stock-back", Bug::kStockBackAfterTimeout, "the stock adds up"},
    {"new-key", Bug::kNewKeyAtRetry, "one request has one effect"},
    {"token-only", Bug::kTokenIsOnlyGuard, "an operation has one effect"},
    {"blind-expiry", Bug::kBlindExpiry, "an operation ends once"},
    {"refused-is-no", Bug::kRefusedCopyFails, "a caller is told only what the record says"},
    {"marked-first", Bug::kMarksBeforeDelivery, "an event is marked after"},
    {"applied-twice", Bug::kMirrorAppliesTwice, "the other region"},
    {"overtaking", Bug::kEventsOvertake, "an event goes out when"},
}};
constexpr std::uint64_t kRepeatedEvery = 50;

bool LiveThrough(std::uint64_t first, std::uint64_t seeds) {
  std::map<std::string, std::int64_t> counts;
  int failed = 0;
  for (std::uint64_t seed = first; seed < first + seeds; ++seed) {
    SimulationResult lived = RunSimulation(seed);
    if (seed % kRepeatedEvery == 0 && RunSimulation(seed).digest != lived.digest) {
      lived.violation = "the same seed gave another life";
    }
    if (!lived.violation.empty()) {
      ++failed;
      fmt::print("holdfast-orders-sim --seed {}: {}\n", seed, lived.violation);
    }
    for (const auto& [name, count] : lived.counts) {
      counts[name] += count;
    }
  }
  for (const auto& [name, count] : counts) {
    fmt::print("{:>9} {}\n", count, name);
  }
  fmt::print("{} seeds, {} failed\n", seeds, failed);
  return failed == 0;
}

void PrintTraces(std::uint64_t first, std::uint64_t seeds) {
  for (std::uint64_t seed = first; seed < first + seeds; ++seed) {
    fmt::print("{} {}\n", seed, RunSimulation(seed).digest);
  }
}

bool IsFound(const Plant& plant, std::uint64_t first, std::uint64_t seeds) {
#ifdef HOLDFAST_PLANTED_BUGS
  const PlantBug planted(plant.bug);
#endif
  for (std::uint64_t seed = first; seed < first + seeds; ++seed) {
    if (const std::string broken = RunSimulation(seed).violation; broken.starts_with(plant.rule)) {
      fmt::print("{:<14} seed {}: {}\n", plant.name, seed, broken);
      return true;
    }
  }
  fmt::print("{:<14} NOT FOUND in {} seeds\n", plant.name, seeds);
  return false;
}

int Main(std::vector<const char*> words) {
  std::optional<std::uint64_t> seed;
  std::optional<std::uint64_t> seeds;
  std::optional<std::string> planted;
  bool logs = false;
  bool trace = false;
  std::vector<std::string> names = {"all"};
  for (const Plant& plant : kPlants) {
    names.emplace_back(plant.name);
  }
  cli::CommandLine line("holdfast-orders-sim", "", "");
  line.Local("live", "", "Live through simulated lives of the order service.")
      .Number("--seed", seed, "The first seed (1); alone, the only one")
      .Number("--seeds", seeds, "How many (1000)")
      .Choice("--planted", planted, names, "With this bug, until a checker finds it")
      .Flag("--trace", trace, "Only print the trace of each seed: equal in every build")
      .Flag("--log", logs, "What the services log")
      .Run([&](const cli::Invocation& /*invocation*/) {
        log::SetLevel(logs ? log::Level::kDebug : log::Level::kNone);
        const std::uint64_t count = seeds.value_or(seed.has_value() ? 1 : 1000);
        if (trace) {
          PrintTraces(seed.value_or(1), count);
          return cli::kDone;
        }
        bool passed = planted.has_value() || LiveThrough(seed.value_or(1), count);
        for (const Plant& plant : kPlants) {
          if (planted == "all" || planted == plant.name) {
            passed = IsFound(plant, seed.value_or(1), count) && passed;
          }
        }
        return passed ? cli::kDone : cli::kFailed;
      });
  if (words.size() < 2 || std::string_view(words[1]) != "live") {
    words.insert(words.begin() + 1, "live");
  }
  return line.Run(static_cast<int>(words.size()), words.data());
}

}  // namespace
}  // namespace holdfast::orders

int main(int argc, char** argv) {
  return holdfast::orders::Main({argv, argv + argc});
}
