// Decides whether the Job of the Helm chart founds a cluster. The marker is a ConfigMap that
// outlasts the volumes, and so remembers that there was one. This is rule 8 of
// docs/internals/protocols/supervisor.md, and does no I/O.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "service/cluster/observation.h"

namespace holdfast::cluster {

struct MarkerStep {
  enum class Kind : std::uint8_t {
    kWait,
    kStore,        // Store a marker with `volumes`, unless it has changed since it was read.
    kGrantPermit,  // Send the first machine a permit for `volumes`.
    kDone,
  };

  Kind kind = Kind::kWait;
  std::string volumes = {};
};

// `marker` has the volumes on which a cluster may still be founded, and is empty if there are none.
// It must have been read before the survey. `may_have_run` is true if a cluster may have run
// without leaving a marker.
MarkerStep PlanMarker(const std::optional<std::string>& marker, bool may_have_run,
                      const Machines& machines, const Observation& seen);

}  // namespace holdfast::cluster
