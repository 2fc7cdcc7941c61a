// The only guarantees that a mixed run does not check everywhere. The documentation gives up each
// of them, and docs/SIMULATOR.md has the same list. A run counts how often it uses each.
#pragma once

#include <string>
#include <vector>

#include "check/client_history.h"

namespace holdfast::sim {

// docs/OPERATIONS.md: a restore or recovery forgets what happened after its state.
// docs/REGIONS.md: a domain begins empty in its next region. So a request id can get a second
// response, a lease or session can be reported as ended before its promise, an ended lease can be
// released again, and no single order explains the responses from before and after.
inline constexpr const char* kForgottenState = "exempt: forgotten requests, leases and sessions";

// docs/REGIONS.md: in a fenced namespace, the next region of a domain may grant a lock while the
// previous holder's lease still runs.
inline constexpr const char* kFencedOverlap = "exempt: overlap in a fenced namespace of a domain";

// A period at whose end a namespace continued from another state than the one that it had before.
struct Discontinuity {
  BootTime from{};
  BootTime until{};
};

// The exemption that covers a violation in the history of one namespace, or null if there is none.
const char* ExemptionFor(const check::ClientViolation& violation,
                         const std::vector<check::ClientOp>& history,
                         const std::vector<Discontinuity>& discontinuities, bool fenced_domain);

}  // namespace holdfast::sim
