// Takes an acquire of a local process to the service, and answers its retries and cancels.
#include "agent/sessions/acquire_handler.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/base/errors.h"

namespace holdfast::sessions {

AcquireHandler::AcquireHandler(const Dependencies& dependencies)
    : clock_(dependencies.clock),
      timers_(dependencies.timers),
      links_(dependencies.links),
      connections_(dependencies.connections),
      requests_(dependencies.requests),
      request_index_(dependencies.request_index),
      shared_sessions_(dependencies.shared_sessions),
      local_sessions_(dependencies.local_sessions),
      holds_(dependencies.holds),
      reconciler_(dependencies.reconciler),
      pass_through_(dependencies.pass_through) {}

Disposition AcquireHandler::Handle(const RequestContext& context, const core::Acquire& command) {
  const RequestKey key = context.KeyOf(command.request_id);
  if (const std::optional<Id128> known = request_index_.Find(key)) {
    Hold* hold = holds_.Find(*known);
    return hold != nullptr && hold->fingerprint == core::FingerprintOf(command)
               ? HandleRetry(context, *hold)
               : requests_.Respond(context, MakeRefusal(core::RefusalCode::kRequestIdReused));
  }
  const LocalSession* session = local_sessions_.Find(command.session);
  if (session != nullptr && !context.BelongsTo(*session->shared)) {
    session = nullptr;
  }
  // A session that the agent does not know may be one that the process has from the service.
  if (pass_through_.WasForwarded(key) || (session == nullptr && !IsZero(command.session))) {
    return pass_through_.ForwardAcquire(context, command);
  }
  if (session != nullptr && session->HasEnded()) {
    return requests_.Respond(context, MakeRefusal(core::RefusalCode::kSessionEnded));
  }
  if (session != nullptr) {
    if (const core::RefusalCode conflict = holds_.FindConflict(*session, command);
        conflict != core::RefusalCode::kNone) {
      return HandleRetry(context, holds_.CreateRefused(session->shared, command, conflict));
    }
  }
  return HandleFirstAttempt(context, command, session);
}

// `session` is the local session that the acquire names, or null.
Disposition AcquireHandler::HandleFirstAttempt(const RequestContext& context,
                                               const core::Acquire& command,
                                               const LocalSession* session) {
  const std::shared_ptr<SharedSession> shared =
      session != nullptr
          ? session->shared
          : shared_sessions_.GetOrOpen(context.identity.principal, context.name_space);
  if (shared == nullptr) {
    return pass_through_.ForwardAcquire(context, command);
  }
  if (!shared->IsSafe() || !context.identity.up || shared_sessions_.MustWaitForPolicy(shared)) {
    return Disposition::kDeferred;
  }
  const Duration ttl = session != nullptr          ? session->ttl
                       : command.ttl == Duration{} ? shared->policy().ttl_default
                                                   : command.ttl;
  if (session == nullptr && !shared->CanManageTtl(ttl)) {
    return pass_through_.ForwardAcquire(context, command);
  }
  return SendAcquire(context,
                     holds_.Create(shared, command, ttl,
                                   connections_.FindProcess(context.pending.sender->connection)));
}

// Answers a request id that the agent knows with the current state of its hold.
Disposition AcquireHandler::HandleRetry(const RequestContext& context, Hold& hold) {
  if (hold.HasEnded()) {
    if (!holds_.CanReportEnd(hold)) {
      return Disposition::kDeferred;
    }
    // The cause tells a waiter whether it was cancelled, or has only lost its place.
    const bool has_cause =
        hold.refusal == core::RefusalCode::kEnded || hold.refusal == core::RefusalCode::kCancelled;
    return requests_.Respond(
        context, MakeRefusal(hold.refusal, has_cause ? hold.end_cause : core::Cause::kNone));
  }
  if (!hold.IsGranted()) {
    if (context.identity.up) {
      return SendAcquire(context, hold);
    }
    holds_.Detach(hold);  // The retry shows that the process is alive, so its grace starts over.
    return Disposition::kDeferred;
  }
  if (!hold.provisional && !holds_.EnsurePromise(hold)) {
    return Disposition::kDeferred;
  }
  if (!hold.HasLocalSession() && !hold.disconnected) {
    connections_.SetOwner(hold.handle, *context.pending.sender);
  }
  const Duration left =
      hold.disconnected ? Duration{} : std::min(hold.ttl, holds_.ExpiryOf(hold) - timers_.now());
  return requests_.RespondLocally(context, MakeGrant(hold, holds_.LimitPromise(hold, left)));
}

// The acquire is sent again for each attempt of the process. The process counts the granted time
// from when it sent its attempt, so the response to an earlier message would promise too much.
Disposition AcquireHandler::SendAcquire(const RequestContext& context, Hold& hold) {
  HF_CHECK(!hold.IsGranted() && !hold.HasEnded(), "only an undecided acquire is sent");
  if (!hold.HasLocalSession() && !connections_.SetOwner(hold.handle, *context.pending.sender)) {
    holds_.Detach(hold);
    return requests_.Respond(context.pending.id,
                             {.answer = UnavailableError("the connection was closed")});
  }
  if (hold.in_flight != 0) {
    links_.Abandon(std::exchange(hold.in_flight, 0));
    hold.outcome_unknown = true;
  }
  requests_.Respond(std::exchange(hold.waiting_request, context.pending.id),
                    {.answer = core::Outcome(MakeRefusal(core::RefusalCode::kSuperseded))});
  context.pending.hold = hold.handle;
  hold.expires_at = kNever;
  reconciler_.Send(hold, context.identity, hold.acquire, hold.acquire.wait,
                   [this](Hold& sent, Response& response) { OnAcquireResponse(sent, response); });
  return Disposition::kHandled;
}

void AcquireHandler::OnAcquireResponse(Hold& hold, Response& response) {
  HF_CHECK(!hold.HasEnded(), "the end of a hold abandons its acquire");
  const PendingId waiting = std::exchange(hold.waiting_request, 0);
  auto* refused = relay::OutcomeAs<core::Refused>(response.reply);
  if (refused != nullptr) {
    ReportLockDelay(*refused);
  }
  const auto* error = std::get_if<Error>(&response.reply.answer);
  if (auto* granted = relay::OutcomeAs<core::Granted>(response.reply)) {
    *granted = OnGranted(hold, *granted, response.timing);
  } else if (error != nullptr &&
             (error->code == ErrorCode::kUnknownOutcome || hold.outcome_unknown)) {
    // The service may have granted the lock. If the process does not retry, the agent cancels it.
    hold.outcome_unknown = true;
    holds_.Detach(hold);
  } else {
    OnNotGranted(hold, refused);
  }
  requests_.Respond(waiting, std::move(response.reply));
}

// Records the service's grant, and returns the grant that the process gets.
core::Granted AcquireHandler::OnGranted(Hold& hold, const core::Granted& granted,
                                        const Timing& timing) {
  const BootTime now = timers_.now();
  holds_.RecordGrant(hold, granted, timing);
  // The process counts from its own send, which came before ours, so the service's figure is safe.
  // It is capped at the ttl of the process, which is shorter than that of the shared session.
  Duration remaining = std::min(hold.ttl, DiscountDrift(granted.remaining));
  if (hold.provisional || !hold.HasLocalSession()) {
    hold.expires_at = now + (hold.provisional ? remaining : hold.ttl);
  }
  remaining = std::min(remaining, holds_.ExpiryOf(hold) - now);
  if (!hold.IsOnSharedSession()) {
    // The agent also ends a separate lease with the shared session, so it must not promise more.
    remaining = std::min(remaining, std::max(hold.shared->lease.deadline() - now, Duration{}));
  }
  return MakeGrant(hold, remaining);
}

// `refused` is null if the service returned an error that shows that it did nothing.
void AcquireHandler::OnNotGranted(Hold& hold, const core::Refused* refused) {
  if (refused == nullptr || refused->code == core::RefusalCode::kRequestIdReused) {
    // The request had no effect, so a retry starts from the beginning.
    request_index_.Remove(MakeRequestKey(*hold.shared, hold.acquire.request_id), hold.handle);
  }
  const core::RefusalCode code = refused != nullptr ? refused->code : hold.refusal;
  const core::Cause cause = refused != nullptr ? refused->cause : core::Cause::kNone;
  // A server of release 0.4.0 may give no cause when a waiter returns that it has dropped.
  holds_.Finish(hold, cause != core::Cause::kNone             ? cause
                      : code == core::RefusalCode::kCancelled ? core::Cause::kDetachedTooLong
                                                              : core::Cause::kCancelled);
  hold.refusal = code;
  if (code == core::RefusalCode::kSessionEnded && hold.IsOnSharedSession()) {
    shared_sessions_.Expire(*hold.shared);
  }
}

// The service reports a lock as held while the agent waits out its lock-delay before the release.
// This turns that refusal into the one that a server would give during a lock-delay. As at a
// server, a shared lock stays held for as long as it has any other holder.
void AcquireHandler::ReportLockDelay(core::Refused& refused) const {
  if (refused.code != core::RefusalCode::kHeld || refused.holder == nullptr) {
    return;
  }
  const std::optional<BootTime> until = holds_.FindLockDelay(
      refused.holder->token, refused.sharing.has_value() ? refused.sharing->holders : 1);
  if (!until.has_value()) {
    return;
  }
  refused.code = core::RefusalCode::kDelayed;
  refused.holder.reset();
  refused.retry_after = std::max(*until - timers_.now(), Duration{});
  if (refused.sharing.has_value()) {
    refused.sharing->delayed += std::exchange(refused.sharing->holders, 0);
  }
}

core::Granted AcquireHandler::MakeGrant(const Hold& hold, Duration remaining) {
  return {.lease_id = hold.handle,
          .token = hold.token,
          .ttl = hold.ttl,
          .remaining = remaining,
          .provisional = hold.provisional,
          .guarantee = hold.guarantee,
          .expires_at = clock_.Wall() + remaining,
          .shared = hold.granted_share};
}

Disposition AcquireHandler::Handle(const RequestContext& context, const core::Cancel& command) {
  using core::CancelResult;
  const std::optional<Id128> known = request_index_.Find(context.KeyOf(command.request_id));
  Hold* hold = known.has_value() ? holds_.Find(*known) : nullptr;
  if (hold == nullptr) {
    return pass_through_.Forward(context);
  }
  if (hold->acquire.resource != command.resource || hold->acquire.owner != command.owner) {
    return requests_.Respond(context, core::Cancelled{CancelResult::kNotYours});
  }
  if (!hold->HasEnded()) {
    if (!hold->IsGranted()) {
      return SendCancel(context, *hold);
    }
    if (!hold->provisional) {
      return requests_.Respond(context, core::Cancelled{CancelResult::kStillGranted});
    }
    // The service may have forgotten the request id by now, so the provisional grant is released.
    hold->cancelled_by = context.pending.id;
    holds_.End(*hold, core::Cause::kCancelled);
  }
  context.pending.has_effect = hold->end_cause == core::Cause::kCancelled;
  if (!holds_.CanReportEnd(*hold)) {
    return Disposition::kDeferred;
  }
  return requests_.Respond(context, core::Cancelled{hold->cancelled_by == context.pending.id
                                                        ? CancelResult::kProvisionalReleased
                                                        : CancelResult::kAlreadyOver});
}

// Only the service knows whether a waiting acquire has been granted in the meantime.
Disposition AcquireHandler::SendCancel(const RequestContext& context, const Hold& hold) {
  if (!context.identity.up) {
    return Disposition::kDeferred;
  }
  const core::Acquire& acquire = hold.acquire;
  const core::Cancel cancel{acquire.resource, acquire.request_id, acquire.owner, acquire.client};
  context.pending.forwarded_as = links_.Send(
      context.identity, core::Command{{}, context.name_space, cancel}, {},
      [this, id = context.pending.id, handle = hold.handle](Response& response) {
        const auto* cancelled = relay::OutcomeAs<core::Cancelled>(response.reply);
        Hold* target = holds_.Find(handle);
        if (cancelled != nullptr && cancelled->Succeeded() &&
            cancelled->result != core::CancelResult::kStillGranted && target != nullptr &&
            !target->finished) {
          holds_.Finish(*target, core::Cause::kCancelled);
        }
        requests_.Respond(id, std::move(response.reply));
      },
      timers_.now());
  return Disposition::kHandled;
}

}  // namespace holdfast::sessions
