// One simulated life of a cluster from a seed: the seed picks faults (a random subset of all
// classes), plays them while clients work, lets them stop, and then wants everything back within
// bounded time. Checked all the time: cluster.h, and what the load of each part wants
// (load.h).
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/base/time.h"

namespace holdfast::sim {

// What a run simulates: a cluster or a single server (run.cc), several regions (regions_run.h),
// processes behind agents (agents_life.h), a mix of features (mixed_run.h), or a fleet of holders
// (fleet_run.h).
enum class RunKind { kClusters, kRegions, kAgents, kMixed, kFleet };

struct RunOptions {
  std::uint64_t seed = 1;
  Duration faults_for = Seconds(60);
  std::set<std::string> without;  // fault classes that this run leaves out
  int clients = 8;                // of each load
  bool timeline = false;          // keep what happened, for people
  RunKind kind = RunKind::kClusters;
};

struct RunResult {
  std::uint64_t seed = 0;
  std::string violation;  // the first rule that was broken; empty: none
  std::uint64_t trace = 0;
  Duration simulated{};
  Duration recovered_in{};  // after the faults had stopped
  std::uint64_t operations = 0;
  std::uint64_t events = 0;
  std::set<std::string> enabled;  // fault classes
  std::map<std::string, std::uint64_t> counts;
  std::vector<std::pair<BootTime, std::string>> timeline;
  // Empty if it counts: it lasted long enough, did enough, and each fault class that it enabled has
  // fired. Else what it lacks.
  std::string lacks;
};

RunResult Run(const RunOptions& options);

// Names of all fault classes.
const std::vector<std::string>& FaultClasses();
// What has to happen now and then, over many seeds, or they prove less than they seem to.
const std::vector<std::string>& RareEvents();

}  // namespace holdfast::sim
