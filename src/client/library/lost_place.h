// Decides whether a waiter that did not get its lock should queue again.
#pragma once

#include "client/library/call.h"
#include "common/base/time.h"
#include "holdfast/states.h"
#include "holdfast/types.h"

namespace holdfast::client {

// The pause before the new request. It limits the rate if every request loses its place at once.
inline constexpr Duration kRequeuePause = Millis(50);

// Returns whether somebody has cancelled the request, or has broken its lease, on purpose.
bool IsDeliberate(Cause cause);

// Returns whether a waiting `request` ended with `refusal` only because its client was out of touch
// with the service. A request ID keeps its outcome, so the waiter needs a new one to queue again.
bool LostItsPlace(const AcquireRequest& request, const Refusal& refusal);

// Returns whether the same request may succeed later.
bool IsTemporary(const Error& error);

// Returns whether a caller that waits without a limit sends a new request after this end of one. A
// service that has responded before is expected to come back.
bool AsksAgain(const LockUpdate& end, bool asked_before);

// Describes an attempt whose place in the queue was taken by a delayed earlier one. The next
// attempt takes it back.
Failure SupersededFailure();

}  // namespace holdfast::client
