// `holdfast bench capacity --fleet`: thousands of clients each hold a lock over a TLS connection of
// their own, while the cluster goes through a series of trials.
#pragma once

#include <cstdio>
#include <string>
#include <utility>
#include <vector>

#include "common/base/time.h"
#include "holdfast/result.h"

namespace holdfast::bench {

// The most clients of one role, which is also the longest queue that a policy allows.
inline constexpr int kFleetGroupMax = 100'000;

struct FleetOptions {
  std::string holdfast;        // The server's program.
  std::string etcd;            // etcd's program.
  std::string work_dir = ".";  // It must be on a disk.
  // The program that runs the holders and waiters instead of the built-in one. See
  // fleet_generator.h.
  std::string generator = {};
  bool etcd_peer =
      false;  // The holders are clients of the cluster's etcd, which needs a generator.
  bool balancer = false;
  int holders = 0;
  int extra_clients = 5000;  // The sessions of a redeployment, and the waiters of a queue.
  double ramp_rate = 400;    // How many clients start each second.
  Duration ttl = Seconds(30);
  Duration overload_duration = Seconds(60);
  std::vector<std::string> trials = {"kill"};
  int times = 1;
  std::FILE* progress = nullptr;  // It receives each trial as it ends, unless it is null.
};

struct FleetTrial {
  std::string name;
  // The name of a figure ends with its unit, unless it is a count or a ratio.
  std::vector<std::pair<std::string, double>> figures = {};
  std::vector<std::string> shortcomings = {};
};

struct FleetReport {
  FleetOptions options;
  // The first two are "ramp" and "steady". A trial that could not be completed is the last.
  std::vector<FleetTrial> trials;

  bool passed() const;
};

// Starts and ends all processes. Fails with kInvalidArgument, which names the option, or with
// kUnavailable if the cluster does not start.
Result<FleetReport> RunFleetBench(const FleetOptions& options);

std::string ToJson(const FleetReport& report);
std::string ToText(const FleetReport& report);

}  // namespace holdfast::bench
