// What the lock clients of all kinds of run need for shared locks: random requests, and counts that
// show which situations a run has reached.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "service/core/command.h"
#include "service/core/event.h"
#include "tools/scheduler/dice.h"
#include "tools/sim/site.h"

namespace holdfast::sim {

// Returns the mode of a request for the resource. "r0" has mostly readers and writers. The others
// are mostly semaphores, whose users disagree about the limit.
std::optional<core::Share> DrawShare(Dice& dice, const std::string& resource);

// Returns whether a grant has the mode, the limit and the permits that were requested.
inline bool IsOfMode(const std::optional<core::SharedHold>& granted,
                     const std::optional<core::Share>& requested) {
  return granted.has_value() ? granted->share == requested : !requested.has_value();
}

// Returns a value for the policy holders_per_resource, which is sometimes low enough to be reached.
std::uint32_t DrawHoldersPerResource(Dice& dice);

void CountSharing(Site& site, const core::Batch& batch, const core::Applied& applied);

}  // namespace holdfast::sim
