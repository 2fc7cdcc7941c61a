// The error for a request that a front has abandoned while the engine may still grant it.
#pragma once

#include "holdfast/result.h"

namespace holdfast::front {

// kUnavailable promises that nothing was done, so a client that gives up would not cancel.
inline Error AbandonedWaitError(Error why) {
  if (why.code == ErrorCode::kUnavailable) {
    why.code = ErrorCode::kUnknownOutcome;
  }
  return why;
}

}  // namespace holdfast::front
