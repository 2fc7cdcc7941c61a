// Remembers which quorums a supervisor has recently seen. An election, a restart or one lost report
// hides a quorum for a moment, and that must not decide between a quorum and a recovery that
// overlooked it. It does no I/O.
#pragma once

#include <optional>
#include <string>

#include "common/base/time.h"
#include "service/cluster/observation.h"
#include "service/cluster/startup.h"

namespace holdfast::cluster {

// Not thread-safe.
class QuorumMemory {
 public:
  static constexpr Duration kLife = Seconds(30);

  // Takes in this round's observation, and sets `recent_voters` and `overlooked_voter` of `local`.
  // The first call continues from the `overlooked_voter` that it is given, which the caller must
  // therefore store after each call.
  void Update(const Observation& seen, BootTime now, LocalFacts& local);

 private:
  std::optional<ClusterId> cluster_;  // The other members describe this cluster.
  Machines voters_;
  BootTime voters_seen_at_{};
  std::string overlooked_;
  BootTime overlooked_seen_at_{};
};

}  // namespace holdfast::cluster
