// Measures leased pools, central pools and local limits against their performance targets, with
// Redis in the same run. It starts its own servers on loopback. See docs/reference/benchmarks.md.
#include "quota_modes.h"

#include <algorithm>
#include <cstdio>
#include <filesystem>

#include <CLI/CLI.hpp>
#include <fmt/core.h>

#include "interrupt.h"
#include "service/core/central/limit_spec.h"

namespace holdfast::bench {
namespace {

struct Scenario {
  const char* name;
  Status (*measure)(const ModesOptions&, Findings&);
};
constexpr Scenario kScenarios[] = {{"first", MeasureFirstRequest}, {"central", MeasureCentral},
                                   {"local", MeasureLocal},        {"memory", MeasureMemory},
                                   {"churn", MeasureChurn},        {"locks", MeasureLocks}};

void AddOptions(CLI::App& app, ModesOptions& options, std::vector<std::string>& scenarios) {
  std::vector<std::string> names;
  for (const Scenario& scenario : kScenarios) {
    names.emplace_back(scenario.name);
  }
  app.add_option("scenarios", scenarios, "Scenarios to run (all)")->check(CLI::IsMember(names));
  app.add_option("--holdfast", options.testbed.holdfast, "Path of holdfast (next to this program)");
  app.add_option("--redis", options.testbed.redis, "Path of Redis (redis-server)");
  app.add_option("--work-dir", options.testbed.work_dir,
                 "Directory for the data; must be on a disk (.)");
  app.add_option("--rounds", options.rounds, "Number of rounds; medians are reported (3)")
      ->check(CLI::Range(1, 100));
  AddSecondsOption(app, "--seconds", options.measured,
                   "Duration of each measurement; locks takes twice as long (2)");
  app.add_option("--pools", options.pools, "Leased pools in first (300)")
      ->check(CLI::Range(1, 5000));
  app.add_option("--keys", options.keys, "Keys in central, local and memory (1000000)")
      ->check(CLI::Range(std::uint64_t{1000}, core::kPoolKeysDefault));
  app.add_option("--churn-keys", options.churn_keys, "Distinct keys in churn (10000000)")
      ->check(CLI::Range(std::uint64_t{1000}, std::uint64_t{100'000'000}));
  AddSecondsOption(app, "--settle", options.settle,
                   "Seconds that memory waits before it measures the bytes per key (12)");
  AddSecondsOption(app, "--idle-timeout", options.idle_timeout,
                   "Seconds that memory waits for the server to shrink (60)");
}

// Returns whether every scenario could be measured. One that fails does not stop the others.
bool RunScenarios(const ModesOptions& options, const std::vector<std::string>& names) {
  Findings findings;
  bool is_complete = true;
  for (const Scenario& scenario : kScenarios) {
    if (!names.empty() && std::ranges::find(names, scenario.name) == names.end()) {
      continue;
    }
    const Status done = scenario.measure(options, findings);
    std::fflush(stdout);
    if (was_interrupted) {
      fmt::print(stderr, "quota_modes: interrupted\n");
      return false;
    }
    if (!done.ok()) {
      fmt::print(stderr, "quota_modes: {}: {}\n", scenario.name, done.error().message);
      findings.push_back({.subject = scenario.name, .measured = "failed", .target = "a result"});
      is_complete = false;
    }
  }
  PrintTableHead("Targets", {"subject", "measured", "target", "result"});
  for (const Finding& finding : findings) {
    fmt::print("| {} | {} | {} | {} |\n", finding.subject, finding.measured, finding.target,
               finding.is_met ? "met" : "MISSED");
  }
  return is_complete;
}

}  // namespace
}  // namespace holdfast::bench

int main(int argc, char** argv) {
  namespace bench = holdfast::bench;
  bench::ModesOptions options;
  options.testbed.holdfast = std::filesystem::absolute(argv[0]).parent_path() / "holdfast";
  std::vector<std::string> scenarios;
  CLI::App app("Measure the quota modes against their targets, with Redis in the same run.",
               "quota_modes");
  bench::AddOptions(app, options, scenarios);
  CLI11_PARSE(app, argc, argv);
  if (const holdfast::Status on_disk = bench::CheckOnDisk(options.testbed.work_dir);
      !on_disk.ok()) {
    fmt::print(stderr, "quota_modes: {}\n", on_disk.error().message);
    return 1;
  }
  bench::CatchInterrupts();
  return bench::RunScenarios(options, scenarios) ? 0 : 1;
}
