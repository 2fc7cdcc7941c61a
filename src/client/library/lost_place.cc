#include "client/library/lost_place.h"

#include "common/base/planted.h"

namespace holdfast::client {

bool IsDeliberate(Cause cause) {
  return cause == Cause::kCancelled || cause == Cause::kBroken || cause == Cause::kRevoking;
}

bool LostItsPlace(const AcquireRequest& request, const Refusal& refusal) {
  if (IsDeliberate(refusal.cause) || Planted(Bug::kDroppedWaiterGivesUp)) {
    return false;
  }
  // The retry of a dropped waiter gets kCancelled, from release 0.4.0 perhaps without a cause.
  // kEnded means that its turn came while it was away. A session that it never named is that of an
  // agent.
  return refusal.code == RefusalCode::kCancelled || refusal.code == RefusalCode::kEnded ||
         (refusal.code == RefusalCode::kSessionEnded && request.session_id.empty());
}

bool IsTemporary(const Error& error) {
  return error.code == ErrorCode::kUnavailable || error.code == ErrorCode::kUnknownOutcome ||
         error.code == ErrorCode::kDeadlineExceeded || error.code == ErrorCode::kOverloaded;
}

bool AsksAgain(const LockUpdate& end, bool asked_before) {
  if (end.state != LockState::kNotAcquired) {
    return false;
  }
  if (end.refusal.has_value()) {
    // The last two: the connection was gone for so long that the place in the queue was too, or the
    // lock when its turn had come.
    return end.refusal->code == RefusalCode::kWaitTimeout ||
           end.refusal->code == RefusalCode::kCancelled || end.refusal->code == RefusalCode::kEnded;
  }
  return asked_before && end.error.has_value() && IsTemporary(*end.error);
}

Failure SupersededFailure() {
  return {.kind = FailureKind::kUnknown,
          .error = MakeError(ErrorCode::kUnknownOutcome,
                             "a delayed attempt took the place of this one")};
}

}  // namespace holdfast::client
