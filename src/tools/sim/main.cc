// holdfast-sim: many simulated lives, and what they found.
#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstdio>
#include <fstream>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include <CLI/CLI.hpp>
#include <fmt/core.h>
#include <nlohmann/json.hpp>

#include "common/base/log.h"
#include "common/base/planted.h"
#include "tools/sim/agents_run.h"
#include "tools/sim/globe_life.h"
#include "tools/sim/gossip_life.h"
#include "tools/sim/mixed_run.h"
#include "tools/sim/planted_bugs.h"
#include "tools/sim/run.h"

namespace holdfast::sim {
namespace {

using Json = nlohmann::ordered_json;

constexpr std::size_t kTimelineLines = 120;
constexpr std::array kFlags{"", " --regions", " --agents", " --mixed"};  // by Lives

struct Options {
  std::uint64_t first = 1;
  std::uint64_t seeds = 100;
  int jobs = 1;
  int twice_percent = 5;
  int faults_seconds = 60;
  std::string planted;
  int goes = 1;
  std::string json;
  bool trace = false;
  bool log = false;
  Lives lives = Lives::kClusters;
  std::size_t members = 0;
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
  run.faults_for = Seconds(options.faults_seconds);
  run.lives = options.lives;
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
    fmt::print("seed {}: {}\n  again: holdfast-sim{} --first {} --seeds 1\n", result.seed,
               result.violation, kFlags[static_cast<std::size_t>(options.lives)], result.seed);
    total.failures.push_back(std::move(result));
  }
}

// A share of the seeds runs twice: the same seed gives the same life.
RunResult RunMaybeTwice(const Options& options, std::uint64_t seed, bool& twice) {
  RunResult result = Run(Plan(options, seed));
  twice = static_cast<int>(seed % 100) < options.twice_percent;
  if (twice && result.violation.empty() && Run(Plan(options, seed)).trace != result.trace) {
    result.violation = "the same seed gave another life";
  }
  return result;
}

Total RunAll(const Options& options) {
  Total total;
  std::mutex mutex;
  std::atomic<std::uint64_t> next{options.first};
  const auto work = [&] {
    for (;;) {
      const std::uint64_t seed = next++;
      if (seed >= options.first + options.seeds) {
        return;
      }
      bool twice = false;
      RunResult result = RunMaybeTwice(options, seed, twice);
      const std::lock_guard lock(mutex);
      total.twice += twice ? 1 : 0;
      Add(options, total, std::move(result));
    }
  };
  std::vector<std::jthread> threads;
  for (int i = 0; i < options.jobs; ++i) {
    threads.emplace_back(work);
  }
  threads.clear();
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
  fmt::print("\n  and then breaks: {}\n", violation);
  run.timeline = true;
  PrintTimeline(run);
}

#ifdef HOLDFAST_PLANTED_BUGS
constexpr std::uint64_t kSeedsForABug = 1000;

// How many seeds it took to catch the bug, in each of several goes at different seeds.
struct Catch {
  std::vector<std::uint64_t> seeds;  // of each go that caught it, ascending
  int missed = 0;
  std::string first_violation;
};

Catch CatchOf(Options options, const PlantedBug& planted) {
  const PlantBug plant(planted.bug);
  options.lives = planted.lives;
  Catch caught;
  for (int go = 0; go < options.goes; ++go) {
    std::uint64_t seed = 1;
    std::string violation;
    for (; seed <= kSeedsForABug && violation.empty(); ++seed) {
      violation =
          Run(Plan(options, static_cast<std::uint64_t>(go) * kSeedsForABug + seed)).violation;
    }
    if (violation.empty()) {
      ++caught.missed;
      continue;
    }
    caught.seeds.push_back(seed - 1);
    if (caught.first_violation.empty()) {
      caught.first_violation = violation;
    }
  }
  std::sort(caught.seeds.begin(), caught.seeds.end());
  return caught;
}

int RunPlanted(const Options& options) {
  bool all_caught = true;
  bool any = false;
  for (const PlantedBug& planted : PlantedBugs()) {
    if (options.planted == "all" ? planted.lives != options.lives
                                 : options.planted != planted.name) {
      continue;
    }
    any = true;
    const Catch caught = CatchOf(options, planted);
    all_caught = all_caught && caught.missed == 0;
    if (caught.seeds.empty()) {
      fmt::print("{:<32} NOT CAUGHT\n", planted.name);
    } else {
      fmt::print("{:<32} {:>4} seeds, at worst {:>4}{}: {}\n", planted.name,
                 caught.seeds[caught.seeds.size() / 2], caught.seeds.back(),
                 caught.missed > 0 ? fmt::format(", missed {} times", caught.missed) : "",
                 caught.first_violation);
    }
    std::fflush(stdout);
  }
  if (!any) {
    fmt::print(stderr, "holdfast-sim: no planted bug is called {}\n", options.planted);
    return 64;
  }
  return all_caught ? 0 : 1;
}
#endif

int PrintTraces(const Options& options) {
  for (std::uint64_t seed = options.first; seed < options.first + options.seeds; ++seed) {
    fmt::print("{} {:016x}\n", seed, Run(Plan(options, seed)).trace);
  }
  return 0;
}

int PrintGossip(const Options& options, std::uint64_t seeds) {
  const auto shown = [](const std::optional<Duration>& time) {
    return time ? fmt::format("{:.2f} s", std::chrono::duration<double>(*time).count()) : "never";
  };
  bool reached = true;
  for (std::uint64_t seed = options.first; seed < options.first + seeds; ++seed) {
    const GossipFigures figures =
        MeasureGossip(seed, options.members, Seconds(options.faults_seconds));
    fmt::print(
        "seed {}, {} members: new one known {}, dead one {}, mass restart {}; each sends {} B/s "
        "(at most {}); in trouble {} B/s, {} suspicions refuted, {} false deaths\n",
        seed, options.members, shown(figures.new_member), shown(figures.dead_member),
        shown(figures.mass_restart), figures.quiet_bytes, figures.quiet_bytes_max,
        figures.troubled_bytes, figures.false_suspicions, figures.false_deaths);
    std::fflush(stdout);
    reached = reached && figures.AreReached();
  }
  return reached ? 0 : 1;
}

int Report(const Options& options, const Total& total, double seconds) {
  const double simulated = static_cast<double>(total.simulated.count()) / 1e9;
  fmt::print(
      "{} seeds ({} counted, {} run twice), {:.2f} simulated hours, {} operations, {} events, "
      "{:.0f} times real time, slowest recovery {:.1f} s, {} failed\n",
      total.seeds, total.counted, total.twice, simulated / 3600, total.operations, total.events,
      simulated / seconds / options.jobs, static_cast<double>(total.slowest_recovery.count()) / 1e9,
      total.failures.size());
  for (const auto& [name, count] : total.counts) {
    fmt::print("  {:>10}  {}\n", count, name);
  }
  for (const auto& [name, seeds] : total.lacking) {
    fmt::print("not counted, without {}: {} seeds\n", name, seeds);
  }
  bool missing = false;
  for (const std::string& event : options.lives == Lives::kRegions  ? RareEventsOfRegions()
                                  : options.lives == Lives::kAgents ? RareEventsOfAgents()
                                  : options.lives == Lives::kMixed  ? RareEventsOfMixedRuns()
                                                                    : RareEvents()) {
    if (!total.counts.contains(event)) {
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

int Main(int argc, char** argv) {
  Options options;
  CLI::App app("Simulated lives of whole Holdfast clusters, each from a seed.", "holdfast-sim");
  app.add_option("--first", options.first, "First seed (1)")->check(CLI::PositiveNumber);
  app.add_option("--seeds", options.seeds, "How many (100)")->check(CLI::PositiveNumber);
  app.add_option("--jobs", options.jobs, "Threads (1)")->check(CLI::Range(1, 256));
  app.add_option("--twice", options.twice_percent, "Percent of the seeds that run twice (5)")
      ->check(CLI::Range(0, 100));
  app.add_option("--seconds", options.faults_seconds, "Virtual seconds with faults (60)")
      ->check(CLI::Range(1, 3600));
#ifdef HOLDFAST_PLANTED_BUGS
  app.add_option("--planted", options.planted, "all, or the name of a planted bug to catch");
  app.add_option("--goes", options.goes,
                 "How often each planted bug is to be caught, from different seeds (1)")
      ->check(CLI::Range(1, 1000));
#endif
  app.add_flag_callback(
      "--regions", [&] { options.lives = Lives::kRegions; },
      "Lives of two or three regions with a global tier");
  app.add_flag_callback(
      "--agents", [&] { options.lives = Lives::kAgents; },
      "Lives of processes behind agents, and of gossip");
  app.add_flag_callback(
      "--mixed", [&] { options.lives = Lives::kMixed; },
      "Runs that combine features with restores, failovers, upgrades and policy changes");
  app.add_option("--members", options.members, "Only measure the gossip of so many members")
      ->check(CLI::Range(20, 5000));
  app.add_flag("--trace", options.trace, "Only print the trace of each seed: equal in every build");
  app.add_option("--json", options.json, "Write the report to this file");
  app.add_flag("--log", options.log, "The nodes' log on standard error");
  CLI11_PARSE(app, argc, argv);
  log::SetLevel(options.log ? log::Level::kInfo : log::Level::kNone);
#ifdef HOLDFAST_PLANTED_BUGS
  if (!options.planted.empty()) {
    return RunPlanted(options);
  }
#endif
  if (options.members > 0) {
    return PrintGossip(options, app.count("--seeds") > 0 ? options.seeds : 1);
  }
  if (options.trace) {
    return PrintTraces(options);
  }
  const auto begun = std::chrono::steady_clock::now();
  const Total total = RunAll(options);
  const std::chrono::duration<double> took = std::chrono::steady_clock::now() - begun;
  if (!total.failures.empty()) {
    Minimise(options, total.failures.front());
  }
  return Report(options, total, took.count());
}

}  // namespace
}  // namespace holdfast::sim

int main(int argc, char** argv) {
  return holdfast::sim::Main(argc, argv);
}
