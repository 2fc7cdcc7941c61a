// Applies a request to the buckets of its leased pools (Q13 and D2 in
// docs/internals/protocols/quota.md). The functions are thread-safe, as the buckets are.
#pragma once

#include <cstddef>
#include <span>

#include "agent/limiter/limit_request.h"
#include "common/base/clock.h"

namespace holdfast::agent {

// Whether the request would be refused because the pool has no lease, and a lease can be expected.
bool AwaitsLease(const LeasedTake& take);

// Returns whether every pool has enough tokens. A pool that lacks them is asked for the cost, so
// that the demand reaches the service. Nothing is spent, unless that pool is refilled at the same
// moment.
bool CheckLeased(std::span<LeasedTake> takes, Clock& clock);

// Takes the costs from all pools or from none, and then applies the charges. Only if another thread
// empties a pool at the same moment do the pools before it lose their tokens. Adds the charges that
// were capped to `capped_charges`.
bool TakeLeased(std::span<LeasedTake> takes, Clock& clock, std::size_t& capped_charges);

// Describes the pool after CheckLeased() or TakeLeased().
limits::Decision DescribeLeased(const LeasedTake& take, Clock& clock);

}  // namespace holdfast::agent
