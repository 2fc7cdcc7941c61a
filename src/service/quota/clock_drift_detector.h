// Detects agents whose clock runs fast. Buckets refill 0.1 % below their rate (Q1), so a clock that
// gains more than that lets its agent admit more than its share.
//
// Each renewal carries the agent's clock reading. The difference from the arrival time is the
// offset between the two clocks plus the network delay. The smallest difference within a window of
// some minutes contains almost no delay. From one window to the next, that minimum falls by what
// the agent's clock has gained.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "common/base/time.h"

namespace holdfast::quota {

class ClockDriftDetector {
 public:
  static constexpr Duration kWindow = Seconds(300);
  static constexpr double kMaxDrift = 0.001;  // The margin by which buckets refill low.

  // Records a renewal of incarnation `start`. `agent_elapsed` is the time on the agent's clock
  // since that incarnation began, and `arrived` is the time on this node's clock. Returns the gain
  // as a fraction if it exceeds kMaxDrift, at most once per window.
  std::optional<double> RecordRenewal(const std::string& name_space, const std::string& agent,
                                      std::uint64_t start, Duration agent_elapsed,
                                      BootTime arrived);

  // Returns how many recently active agents have a fast clock.
  std::size_t CountFastClocks(BootTime now);

  std::size_t tracked_agents() const { return agents_.size(); }

 private:
  struct Agent {
    std::uint64_t start = 0;
    BootTime window_began{};
    Duration min_offset{};                        // The smallest offset in this window.
    std::optional<Duration> previous_min_offset;  // The same for the previous window.
    BootTime last_seen{};
    bool fast = false;
  };
  using Key = std::pair<std::string, std::string>;  // The namespace and the agent id.

  // Forgets the agents that have not renewed for a whole window.
  void ForgetSilentAgents(BootTime now);

  std::map<Key, Agent> agents_;
  BootTime next_cleanup_{};
};

}  // namespace holdfast::quota
