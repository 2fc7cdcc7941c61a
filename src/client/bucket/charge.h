// Charges one request to several pools.
#pragma once

#include <span>

#include "client/bucket/any_bucket.h"

namespace holdfast::bucket {

// What the request costs in one pool.
struct Charge {
  AnyBucket* bucket = nullptr;
  MilliTokens cost = 0;
  Decision decision{};  // The output, if `taken` is set.
  // Whether TryTake() was called with the full cost.
  bool taken = false;
};

// Charges all pools or none. A pool that lacks tokens is tried first, so that the others keep
// theirs. Only if another thread empties a pool at the same moment do the pools charged before it
// lose their tokens. Returns the charge that was refused, or null.
Charge* TryTakeAll(std::span<Charge> charges, Clock& clock);

}  // namespace holdfast::bucket
