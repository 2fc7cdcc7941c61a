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
  // Below feature level 6, the retry of a dropped waiter gets kCancelled without a cause. kEnded
  // means that its turn came while it was away. A session that it never named is that of an agent.
  return refusal.code == RefusalCode::kCancelled || refusal.code == RefusalCode::kEnded ||
         (refusal.code == RefusalCode::kSessionEnded && request.session_id.empty());
}

Failure SupersededFailure() {
  return {.kind = FailureKind::kUnknown,
          .error = MakeError(ErrorCode::kUnknownOutcome,
                             "a delayed attempt took the place of this one")};
}

}  // namespace holdfast::client
