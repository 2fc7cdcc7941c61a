// The process's limit on open file descriptors, and the part of it that is reserved for the
// program's own files and outgoing connections. ConnectionLimiter keeps clients out of that part.
// All functions are thread-safe.
#pragma once

#include <cstddef>

#include "holdfast/result.h"

namespace holdfast::net {

// The soft limit, as it is now. An operator may change it while the process runs.
std::size_t DescriptorLimit();

// The soft limit before this process raised it. Child processes must be started with this one,
// because a program that uses select() fails on descriptors above 1023.
std::size_t InitialDescriptorLimit();

// Raises the soft limit to the hard limit.
void RaiseDescriptorLimit();

// For a program that listens: raises the limit and reserves `wanted` descriptors, or half of the
// limit if that is less, which is logged. Fails if the limit is too low to serve at all.
Status ReserveDescriptors(std::size_t wanted);

// The size of the reserve under the current limit.
std::size_t ReservedDescriptors();

// For a load generator: raises the limit, and fails if `connections` do not fit under it.
Status RequireDescriptors(std::size_t connections);

}  // namespace holdfast::net
