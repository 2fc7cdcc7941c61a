// holdfast-sim: many simulated lives, and what they found.
#include <algorithm>
#include <array>
#include <chrono>
#include <cstdio>
#include <fstream>
#include <optional>
#include <string>
#include <vector>

#include <fmt/core.h>
#include <nlohmann/json.hpp>

#include "common/base/log.h"
#include "tools/scheduler/seed_runner.h"
#include "tools/sim/agents_run.h"
#include "tools/sim/fleet_run.h"
#include "tools/sim/gossip_run.h"
#include "tools/sim/mixed_run.h"
#include "tools/sim/planted_bugs.h"
#include "tools/sim/regions_run.h"
#include "tools/sim/run.h"

namespace holdfast::sim {
namespace {

using Json = nlohmann::ordered_json;

constexpr std::size_t kTimelineLines = 120;
constexpr std::array kFlags{"", " --regions", " --agents", " --mixed", " --fleet"};  // by RunKind

// The flags that only this simulator has.
struct Flags {
  std::optional<std::uint64_t> faults_seconds;
  std::optional<std::uint64_t> members;
  std::string json;
  bool regions = false;
  bool agents = false;
  bool mixed = false;
  bool fleet = false;
  bool ignore_rare_events = false;
};

struct Options : SeedOptions {
  Duration faults_for{};
  std::string json;
  RunKind kind = RunKind::kClusters;
  bool ignore_rare_events = false;
};

struct Total {
  std::uint64_t seeds = 0;
  std::uint64_t counted = 0;
  Duration simulated{};
  std::uint64_t operations = 0;
  std::uint64_t events = 0;
  Duration slowest_recovery{};
  std::uint64_t twice = 0;
  std::map<std::string, std::uint64_t> counts;
  std::map<std::string, std::uint64_t> lacking;  // seeds that do not count, by what they lack
  std::vector<RunResult> failures;
};

RunOptions Plan(const Options& options, std::uint64_t seed) {
  RunOptions run;
  run.seed = seed;
  run.faults_for = options.faults_for;
  run.kind = options.kind;
  return run;
}

void Add(const Options& options, Total& total, RunResult&& result) {
  ++total.seeds;
  total.counted += result.lacks.empty() ? 1 : 0;
  if (!result.lacks.empty()) {
    ++total.lacking[result.lacks];
  }
  total.simulated += result.simulated;
  total.operations += result.operations;
  total.events += result.events;
  total.slowest_recovery = std::max(total.slowest_recovery, result.recovered_in);
  for (const auto& [name, count] : result.counts) {
    total.counts[name] += count;
  }
  if (!result.violation.empty()) {
    fmt::print(
        "seed {}: {}\n"
        "  to reproduce: holdfast-sim{} --seed {}\n",
        result.seed, result.violation, kFlags[static_cast<std::size_t>(options.kind)], result.seed);
    total.failures.push_back(std::move(result));
  }
}

Total RunAll(const Options& options) {
  Total total;
  total.twice = RunSeeds(
      options, [&](std::uint64_t seed) { return Run(Plan(options, seed)); },
      [&](std::uint64_t /*seed*/, RunResult&& result) { Add(options, total, std::move(result)); });
  return total;
}

bool Fails(const RunOptions& run, std::string& violation) {
  const RunResult result = Run(run);
  if (!result.violation.empty()) {
    violation = result.violation;
  }
  return !result.violation.empty();
}

// The last events before the rule was broken.
void PrintTimeline(const RunOptions& run) {
  const RunResult result = Run(run);
  const std::size_t first =
      result.timeline.size() - std::min(result.timeline.size(), kTimelineLines);
  for (std::size_t i = first; i < result.timeline.size(); ++i) {
    const auto& [at, what] = result.timeline[i];
    fmt::print("  {:>9.3f} s  {}\n",
               static_cast<double>((at - result.timeline.front().first).count()) / 1e9, what);
  }
}

// Switches fault classes and clients off, as long as it still fails, and tells what is left.
void Minimise(const Options& options, const RunResult& failure) {
  RunOptions run = Plan(options, failure.seed);
  std::string violation = failure.violation;
  for (const std::string& name : failure.enabled) {
    run.without.insert(name);
    if (!Fails(run, violation)) {
      run.without.erase(name);
    }
  }
  for (int clients = 1; clients < run.clients; ++clients) {
    RunOptions fewer = run;
    fewer.clients = clients;
    if (Fails(fewer, violation)) {
      run = fewer;
    }
  }
  fmt::print("seed {} needs only {} clients and", failure.seed, run.clients);
  for (const std::string& name : failure.enabled) {
    if (!run.without.contains(name)) {
      fmt::print(" \"{}\"", name);
    }
  }
  fmt::print("\n  to cause this violation: {}\n", violation);
  run.timeline = true;
  PrintTimeline(run);
}

int RunPlanted(Options options) {
  const RunKind chosen = options.kind;
  const auto violation_of = [&](std::uint64_t seed) { return Run(Plan(options, seed)).violation; };
  bool all_caught = true;
  for (const PlantedBug& planted : kPlantedBugs) {
    if (options.planted == "all" ? planted.kind == chosen : options.planted == planted.name) {
      options.kind = planted.kind;
      all_caught = CatchPlantedBug(options, planted.name, planted.bug, violation_of) && all_caught;
    }
  }
  return all_caught ? 0 : 1;
}

int PrintGossip(const Options& options, std::size_t members) {
  const std::uint64_t seeds = options.seeds_given ? options.seeds : 1;
  const auto shown = [](const std::optional<Duration>& time) {
    return time ? fmt::format("{:.2f} s", std::chrono::duration<double>(*time).count()) : "never";
  };
  bool reached = true;
  for (std::uint64_t seed = options.first; seed < options.first + seeds; ++seed) {
    const GossipMeasurements figures = MeasureGossip(seed, members, options.faults_for);
    fmt::print(
        "seed {}, {} members: new member known after {}, dead member after {}, mass restart {}; "
        "each sends {} B/s (at most {}); under faults {} B/s, {} suspicions refuted, {} false "
        "deaths\n",
        seed, members, shown(figures.new_member), shown(figures.dead_member),
        shown(figures.mass_restart), figures.quiet_bytes, figures.quiet_bytes_max,
        figures.stressed_bytes, figures.false_suspicions, figures.false_deaths);
    std::fflush(stdout);
    reached = reached && figures.MeetsTargets();
  }
  return reached ? 0 : 1;
}

int Report(const Options& options, const Total& total, double seconds) {
  const double simulated = static_cast<double>(total.simulated.count()) / 1e9;
  fmt::print(
      "{} seeds ({} counted, {} run twice), {:.2f} simulated hours, {} operations, {} events, "
      "{:.0f} times real time, slowest recovery {:.1f} s, {} failed\n",
      total.seeds, total.counted, total.twice, simulated / 3600, total.operations, total.events,
      simulated / seconds / static_cast<double>(options.jobs),
      static_cast<double>(total.slowest_recovery.count()) / 1e9, total.failures.size());
  for (const auto& [name, count] : total.counts) {
    fmt::print("  {:>10}  {}\n", count, name);
  }
  for (const auto& [name, seeds] : total.lacking) {
    fmt::print("not counted, without {}: {} seeds\n", name, seeds);
  }
  bool missing = false;
  for (const std::string& event : options.kind == RunKind::kRegions  ? RareEventsOfRegions()
                                  : options.kind == RunKind::kAgents ? RareEventsOfAgents()
                                  : options.kind == RunKind::kMixed  ? RareEventsOfMixedRuns()
                                  : options.kind == RunKind::kFleet  ? RareEventsOfFleets()
                                                                     : RareEvents()) {
    // A single seed is a replay, which cannot contain every rare event.
    if (total.seeds > 1 && !options.ignore_rare_events && !total.counts.contains(event)) {
      fmt::print("never happened: {}\n", event);
      missing = true;
    }
  }
  if (!options.json.empty()) {
    Json failures = Json::array();
    for (const RunResult& failure : total.failures) {
      failures.push_back({{"seed", failure.seed}, {"violation", failure.violation}});
    }
    std::ofstream(options.json)
        << Json{{"seeds", total.seeds},     {"counted", total.counted},
                {"run_twice", total.twice}, {"simulated_s", simulated},
                {"seconds", seconds},       {"operations", total.operations},
                {"events", total.events},   {"counts", total.counts},
                {"failures", failures}}
               .dump(2)
        << "\n";
  }
  return total.failures.empty() && !missing ? 0 : 1;
}

int RunProgram(const Flags& flags, const SeedOptions& seed_options) {
  const std::uint64_t faults_seconds = flags.faults_seconds.value_or(60);
  for (const Status& in_range : {CheckFlagRange("seconds", faults_seconds, 1, 3600),
                                 CheckFlagRange("members", flags.members.value_or(20), 20, 5000)}) {
    if (!in_range.ok()) {
      cli::PrintError(cli::Format::kText, in_range.error());
      return cli::kUsage;
    }
  }
  const RunKind kind = flags.fleet     ? RunKind::kFleet
                       : flags.mixed   ? RunKind::kMixed
                       : flags.agents  ? RunKind::kAgents
                       : flags.regions ? RunKind::kRegions
                                       : RunKind::kClusters;
  const Options options{seed_options, Seconds(static_cast<std::int64_t>(faults_seconds)),
                        flags.json, kind, flags.ignore_rare_events};
  log::SetLevel(options.log ? log::Level::kInfo : log::Level::kNone);
  if (!options.planted.empty()) {
    return RunPlanted(options);
  }
  if (flags.members.has_value()) {
    return PrintGossip(options, *flags.members);
  }
  if (options.trace) {
    PrintTraces(options, [&](std::uint64_t seed) {
      const RunResult result = Run(Plan(options, seed));
      return TracedRun{fmt::format("{:016x}", result.trace), result.violation};
    });
    return 0;
  }
  const auto begun = std::chrono::steady_clock::now();
  const Total total = RunAll(options);
  const std::chrono::duration<double> took = std::chrono::steady_clock::now() - begun;
  if (!total.failures.empty()) {
    Minimise(options, total.failures.front());
  }
  return Report(options, total, took.count());
}

int Main(std::vector<const char*> arguments) {
  Flags flags;
  const auto add_flags = [&](cli::Verb& command) {
    command
        .Number("--seconds", flags.faults_seconds,
                "Duration of fault injection, in simulated seconds (60)")
        .Flag("--regions", flags.regions, "Simulate two or three regions with a global etcd")
        .Flag("--agents", flags.agents, "Simulate processes behind agents, and gossip")
        .Flag("--mixed", flags.mixed,
              "Combine features with restores, failovers, upgrades and policy changes")
        .Flag("--fleet", flags.fleet,
              "Simulate many holders whose handshakes queue after a failover")
        .Flag("--ignore-rare-events", flags.ignore_rare_events,
              "Do not fail if an expected rare event occurs in none of the seeds")
        .Number("--members", flags.members, "Only measure the gossip of this many members")
        .Path("--json", flags.json, "Write the report to this file");
  };
  SimulatorProgram program{
      .name = "holdfast-sim",
      .purpose = "Simulate whole Holdfast clusters under faults, once for each seed.",
      .defaults = {},
      .planted_bugs = {},
      .add_flags = add_flags,
      .run = [&](const SeedOptions& options) { return RunProgram(flags, options); }};
  for (const PlantedBug& planted : kPlantedBugs) {
    program.planted_bugs.emplace_back(planted.name);
  }
  return RunSimulatorProgram(program, std::move(arguments));
}

}  // namespace
}  // namespace holdfast::sim

int main(int argc, char** argv) {
  return holdfast::sim::Main({argv, argv + argc});
}
