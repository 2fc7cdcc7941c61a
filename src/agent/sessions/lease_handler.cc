// Answers the renewals of local processes, and passes their releases on.
#include "agent/sessions/lease_handler.h"

#include <utility>

namespace holdfast::sessions {

LeaseHandler::LeaseHandler(const Dependencies& dependencies)
    : timers_(dependencies.timers),
      connections_(dependencies.connections),
      requests_(dependencies.requests),
      shared_sessions_(dependencies.shared_sessions),
      holds_(dependencies.holds),
      reconciler_(dependencies.reconciler),
      pass_through_(dependencies.pass_through) {}

// Returns null unless the handle names a lock on this resource that was granted to this caller.
Hold* LeaseHandler::FindGranted(const RequestContext& context, const Id128& handle,
                                const std::string& resource) {
  Hold* hold = holds_.Find(handle);
  const bool matches = hold != nullptr && hold->IsGranted() && hold->acquire.resource == resource &&
                       context.BelongsTo(*hold->shared);
  return matches ? hold : nullptr;
}

Disposition LeaseHandler::Handle(const RequestContext& context, const core::Renew& command) {
  Hold* hold = FindGranted(context, command.lease_id, command.resource);
  if (hold == nullptr) {
    return pass_through_.ForwardRenewal(context, command.lease_id,
                                        core::NotRenewed{core::Cause::kReleased, {}, {}});
  }
  if (hold->HasEnded()) {
    return holds_.CanReportEnd(*hold)
               ? requests_.RespondLocally(context, core::NotRenewed{hold->end_cause, {}, {}})
               : Disposition::kDeferred;
  }
  if (!holds_.EnsurePromise(*hold) || shared_sessions_.MustWaitForPolicy(hold->shared)) {
    return Disposition::kDeferred;
  }
  reconciler_.QueryGrantTimeIfUnknown(*hold);
  const BootTime now = timers_.now();
  const core::Cause refusal = hold->WhyNotRenewed(now);
  if (refusal == core::Cause::kNone && !hold->HasLocalSession() &&
      connections_.SetOwner(hold->handle, *context.pending.sender)) {
    // The timer is left as it is. When it fires, it finds the later expiry and is set again.
    hold->expires_at = now + hold->ttl;
    hold->disconnected = false;
  }
  const Duration left =
      hold->disconnected ? Duration{} : holds_.LimitPromise(*hold, holds_.ExpiryOf(*hold) - now);
  if (refusal != core::Cause::kNone) {
    return requests_.RespondLocally(context, core::NotRenewed{refusal, left, hold->freeze_reason});
  }
  return requests_.RespondLocally(context, core::Renewed{hold->ttl, left});
}

Disposition LeaseHandler::Handle(const RequestContext& context, const core::Release& command) {
  Hold* hold = FindGranted(context, command.lease_id, command.resource);
  if (hold == nullptr) {
    return pass_through_.Forward(context);
  }
  holds_.End(*hold, core::Cause::kReleased);
  const bool is_released = hold->end_cause == core::Cause::kReleased;
  context.pending.has_effect = is_released;
  if (!is_released || hold->finished) {
    return holds_.CanReportEnd(*hold)
               ? requests_.Respond(context, core::Released{is_released, hold->end_cause})
               : Disposition::kDeferred;
  }
  reconciler_.Reconcile(*hold);
  if (hold->in_flight == 0 || hold->waiting_request != 0) {
    // The release could not be sent yet, or another request already waits for its response.
    return Disposition::kDeferred;
  }
  hold->waiting_request = context.pending.id;
  context.pending.hold = hold->handle;
  return Disposition::kHandled;
}

}  // namespace holdfast::sessions
