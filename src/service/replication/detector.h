// Whether the leader is gone, told from how long its log has been silent: phi (common/base/phi.h)
// over the times between entries of the log. Pure; not thread-safe.
#pragma once

#include <cstddef>
#include <deque>

#include "common/base/time.h"

namespace holdfast::engine {

struct DetectorOptions {
  double threshold = 8.0;               // 1 .. 16
  std::size_t samples_max = 200;        // times that are remembered
  Duration interval_min = Millis(200);  // shorter ones (a busy log) count as this: the tick
  Duration interval_max = Seconds(1);   // longer ones count as this: an outage teaches nothing
  Duration deviation_min = Millis(75);  // a log that was regular so far is not held to it
};

class Detector {
 public:
  explicit Detector(const DetectorOptions& options) : options_(options) {}

  // The log went on.
  void Heard(BootTime now);
  // Silence begins now: what was before says nothing, or was not listened to.
  void Restart(BootTime now) { heard_at_ = now; }

  double Phi(BootTime now) const;
  bool Suspects(BootTime now) const { return Phi(now) >= options_.threshold; }

 private:
  void Estimate(double& mean, double& deviation) const;

  const DetectorOptions options_;
  BootTime heard_at_{};
  std::deque<double> intervals_;  // seconds
};

}  // namespace holdfast::engine
