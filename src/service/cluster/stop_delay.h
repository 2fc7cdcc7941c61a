// Decides how long a machine that was told to stop keeps serving for the sake of the quorum. This
// is rule 9 of docs/internals/protocols/supervisor.md, and does no I/O.
#pragma once

#include <string>

#include "common/base/time.h"
#include "service/cluster/observation.h"

namespace holdfast::cluster {

// Not thread-safe.
class StopDelay {
 public:
  // A shorter outage may be an election or a lost report.
  static constexpr Duration kOutageTime = Seconds(10);

  struct Step {
    bool stops = false;
    std::string reason = {};  // Why the cluster needs this machine.
  };

  StopDelay(std::string self, Duration limit, BootTime now);

  // The machine's reports must say this before each survey begins.
  Stopping stopping() const { return stopping_; }
  bool HasEnded(BootTime now) const { return now >= ends_at_; }
  Step Plan(const Observation& seen, BootTime now);

 private:
  std::string self_;
  BootTime ends_at_;
  BootTime served_at_;
  Stopping stopping_;
};

}  // namespace holdfast::cluster
