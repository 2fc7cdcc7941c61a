// Simulated jobs that record their runs in the domains of all regions, and an administrator who
// forgets some of them.
//
// It checks the part of I14 that no single log can show: across planned moves, a job whose success
// was confirmed stays done, and one whose record was forgotten stays due.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "tools/sim/multi_region.h"

namespace holdfast::sim {

class RegionJobs {
 public:
  // This object must exist for as long as the simulation runs.
  RegionJobs(MultiRegionSim& sim, std::vector<std::string> namespaces, const Dice& dice)
      : sim_(sim), namespaces_(std::move(namespaces)), dice_(dice) {}

  // Starts one client in each region.
  void Start();
  void Stop() { stopped_ = true; }
  // Call this when a region loses its log, which may lose whatever has been requested so far.
  void OnLogLost() { lost_at_ = sim_.now(); }

 private:
  // What the service has confirmed about one run.
  struct Fact {
    std::string name_space;
    std::string resource;
    bool is_done = true;
    BootTime requested_at{};
    std::uint64_t epoch = 0;
    std::uint64_t checked_epoch = 0;
  };
  // Gets the reply, and the epoch of the domain that has responded, which is 0 after an error.
  using OnResponse = std::function<void(engine::Reply& reply, std::uint64_t epoch)>;

  void BeginRound(int region);
  void Record(int region, const Fact& job, const Id128& lease, int left);
  void Forget(int region);
  void CheckNewest(int region, int left);
  void Judge(std::uint64_t run, bool is_done, std::uint64_t epoch);
  void Send(int region, core::Command command, OnResponse on_response);

  MultiRegionSim& sim_;
  const std::vector<std::string> namespaces_;
  Dice dice_;
  // By the number of the run, which is its key. A run has no fact while it is being forgotten.
  std::map<std::uint64_t, Fact> facts_;
  std::map<std::string, std::uint64_t> epochs_;  // The highest that each namespace has shown.
  std::uint64_t last_number_ = 0;
  BootTime lost_at_{};
  bool stopped_ = false;
};

}  // namespace holdfast::sim
