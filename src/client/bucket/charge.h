// One request that several pools have to pay for.
#pragma once

#include <span>

#include "client/bucket/any_bucket.h"

namespace holdfast::bucket {

struct Charge {
  AnyBucket* bucket = nullptr;
  MilliTokens cost = 0;
  Decision decision{};  // filled in, if the bucket was asked
  bool taken = false;
};

// All pay, or none: a pool that cannot is asked first, so that the others keep their tokens. Only
// if another thread empties one at this very moment, those that were asked before it have lost
// theirs. Returns the charge that was refused, or nothing.
Charge* TryTakeAll(std::span<Charge> charges, Clock& clock);

}  // namespace holdfast::bucket
