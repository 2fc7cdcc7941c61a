// Sends the renewals and releases that the holds of local processes need at the service, and
// retries them until they succeed.
#include "agent/sessions/hold_reconciler.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"

namespace holdfast::sessions {
namespace {

constexpr Duration kHoldRetryDelay = Millis(200);

// Returns the cause with which a hold ends when its time runs out.
core::Cause CauseOfExpiry(const Hold& hold) {
  return !hold.IsGranted()                             ? core::Cause::kDetachedTooLong
         : hold.disconnected                           ? core::Cause::kReleased
         : hold.freeze_cause == core::Cause::kRevoking ? core::Cause::kBroken
         : hold.provisional                            ? core::Cause::kUnconfirmed
                                                       : core::Cause::kExpired;
}

// A hold with a separate lease is renewed as often as the shared session is kept alive.
BootTime NextRenewalOf(const Hold& hold) {
  return hold.IsRenewable() && !hold.IsOnSharedSession()
             ? hold.promised_until - hold.acquire.ttl * 3 / 5
             : kNever;
}

// Returns the query that finds a granted hold at the service. Describe does not list every holder
// of a shared lock.
core::Query QueryFor(const Hold& hold) {
  const std::string& name_space = hold.shared->name_space;
  if (hold.granted_share.has_value()) {
    return core::ListHolders{name_space, hold.acquire.resource, 1, hold.token - 1};
  }
  return core::Describe{name_space, hold.acquire.resource};
}

// Returns the first holder in the reply to that query, or null.
const core::HolderView* FirstHolderIn(const engine::Reply& reply) {
  if (const auto* page = relay::ViewAs<core::HoldersView>(reply)) {
    return page->holders.empty() ? nullptr : &page->holders.front();
  }
  const auto* view = relay::ViewAs<core::ResourceView>(reply);
  return view != nullptr ? view->holder.get() : nullptr;
}

}  // namespace

void HoldReconciler::Reconcile(Hold& hold) {
  const BootTime now = timers_.now();
  if (!hold.HasEnded() && now >= hold.expires_at) {
    holds_.End(hold, CauseOfExpiry(hold));
  }
  if (hold.finished) {
    return;
  }
  BootTime send_at = hold.HasEnded() || hold.needs_renewal ? now : NextRenewalOf(hold);
  send_at = hold.in_flight != 0 ? kNever : std::max(send_at, hold.send_after);
  if (send_at <= now) {
    send_at = kNever;
    if (Identity* identity = shared_sessions_.FindLink(*hold.shared, hold.handle)) {
      hold.HasEnded() ? SendRelease(hold, *identity) : SendRenewal(hold, *identity);
    }
  }
  if (hold.HasEnded()) {
    return timers_.WakeAt(hold.handle, send_at);
  }
  const BootTime limit_at = EnforceHoldMax(hold);
  // If the hold expires, its lock-delay comes from the policy, which must be fresh by then.
  const BootTime expiry_at = shared_sessions_.RefreshPolicyBefore(hold.shared, hold.expires_at);
  timers_.WakeAt(hold.handle, std::min({send_at, limit_at, expiry_at}));
}

void HoldReconciler::Send(Hold& hold, Identity& identity, core::CommandBody body, Duration wait,
                          std::function<void(Hold&, Response&)> on_response) {
  HF_CHECK(hold.in_flight == 0, "a hold has at most one command in flight");
  HF_CHECK(!hold.finished, "a finished hold may be evicted, so no callback refers to it");
  hold.in_flight = links_.Send(
      identity, core::Command{{}, hold.shared->name_space, std::move(body)}, wait,
      [this, &hold, callback = std::move(on_response)](Response& response) {
        hold.in_flight = 0;
        callback(hold, response);
        Reconcile(hold);
      },
      timers_.now());
}

void HoldReconciler::OnKeepAlive(const SharedSession& shared, std::uint64_t revocations,
                                 const std::vector<core::Token>& revoked) {
  for (const Id128& handle : shared.holds) {
    Hold& hold = holds_.Get(handle);
    if (!hold.IsRenewable() || hold.HasEnded()) {
      continue;
    }
    // The count does not say which lock of the session was revoked, so each one is renewed.
    const bool may_be_revoked = hold.IsOnSharedSession()
                                    ? hold.revocations != revocations
                                    : std::count(revoked.begin(), revoked.end(), hold.token) > 0;
    if (may_be_revoked) {
      hold.needs_renewal = true;
      timers_.WakeNow(handle);
    } else if (hold.IsOnSharedSession() && !hold.needs_renewal) {
      hold.promised_until = std::max(hold.promised_until, shared.lease.deadline());
    }
  }
}

void HoldReconciler::SendRenewal(Hold& hold, Identity& identity) {
  ++renewals_sent_;
  hold.revocations_at_send = hold.shared->revocations;
  Send(hold, identity, core::Renew{hold.acquire.resource, hold.lease_id}, {},
       [this](Hold& renewed, Response& response) { OnRenewalResponse(renewed, response); });
}

void HoldReconciler::OnRenewalResponse(Hold& hold, const Response& response) {
  HF_CHECK(!hold.HasEnded(), "the end of a hold abandons its renewal");
  if (std::holds_alternative<Error>(response.reply.answer)) {
    hold.send_after = timers_.now() + kHoldRetryDelay;
    return;
  }
  timers_.RetryDeferred();
  if (const auto* renewed = relay::OutcomeAs<core::Renewed>(response.reply)) {
    hold.promised_until =
        std::max(hold.promised_until, PromisedUntil(response.timing, renewed->remaining));
    hold.revocations = hold.revocations_at_send;
    hold.needs_renewal = hold.IsOnSharedSession() && hold.revocations != hold.shared->revocations;
    if (hold.provisional) {
      holds_.RecordConfirmation(hold);
    }
    return;
  }
  holds_.RecordRevocation(hold);
  const auto* refused = relay::OutcomeAs<core::NotRenewed>(response.reply);
  const bool has_cause = refused != nullptr && refused->cause != core::Cause::kNone;
  const core::Cause cause = has_cause ? refused->cause : core::Cause::kNamespaceDeleted;
  if (cause != core::Cause::kRevoking && cause != core::Cause::kHoldLimit) {
    return holds_.Finish(hold, cause);
  }
  // The hold is frozen. The process keeps the time that it was promised, even for a provisional
  // grant, because the agent never releases a lock before its promise has ended (rule A2).
  hold.promised_until =
      std::max(hold.promised_until, PromisedUntil(response.timing, refused->remaining));
  hold.expires_at = holds_.ExpiryOf(hold);
  hold.freeze_cause = cause;
  hold.freeze_reason = refused->reason;
  hold.needs_renewal = false;
}

// A hold whose grant the agent never saw is cancelled instead. If the service replies that it was
// granted after all, the agent repeats the acquire to learn the lease id, and then releases that.
void HoldReconciler::SendRelease(Hold& hold, Identity& identity) {
  HF_CHECK(hold.HasEnded() && timers_.now() >= hold.send_after,
           "a lock is released only after it has ended for its process and its delay is over");
  const core::Acquire& acquire = hold.acquire;
  core::CommandBody body = acquire;
  if (hold.IsGranted()) {
    body = core::Release{acquire.resource, hold.lease_id};
  } else if (!hold.granted_despite_cancel) {
    body = core::Cancel{acquire.resource, acquire.request_id, acquire.owner, acquire.client};
  }
  Send(hold, identity, std::move(body), {},
       [this](Hold& ended, Response& response) { OnReleaseResponse(ended, response); });
}

void HoldReconciler::OnReleaseResponse(Hold& hold, Response& response) {
  const auto* cancelled = relay::OutcomeAs<core::Cancelled>(response.reply);
  const auto* released = relay::OutcomeAs<core::Released>(response.reply);
  const auto* error = std::get_if<Error>(&response.reply.answer);
  const PendingId waiting = std::exchange(hold.waiting_request, 0);
  const bool lacks_level =
      error != nullptr && error->code == ErrorCode::kUnsupported && error->field == "level";
  if ((error != nullptr && error->code == ErrorCode::kPermissionDenied) ||
      (lacks_level && hold.granted_despite_cancel && !hold.IsGranted())) {
    // The identity has lost its right to the lock, or the node is too old to repeat the acquire.
    // The lock would stay on the session forever. The only way to free it is to let that session
    // expire.
    if (hold.IsOnSharedSession()) {
      shared_sessions_.Expire(*hold.shared);
    }
    requests_.Respond(waiting, std::move(response.reply));
    return holds_.Finish(hold, hold.end_cause);
  }
  // A service that does not support the request cannot have granted it.
  if (lacks_level && !hold.IsGranted()) {
    requests_.Respond(waiting, std::move(response.reply));
    return holds_.Finish(hold, hold.end_cause);
  }
  if (error != nullptr ||
      (cancelled != nullptr && cancelled->result == core::CancelResult::kMemoryFull)) {
    hold.send_after = timers_.now() + kHoldRetryDelay;
  } else if (cancelled != nullptr && cancelled->result == core::CancelResult::kStillGranted) {
    hold.granted_despite_cancel = true;
  } else if (const auto* granted = relay::OutcomeAs<core::Granted>(response.reply)) {
    holds_.RecordGrant(hold, *granted, response.timing);
  } else {
    // If the lock had already ended at the service, a retry of the release reports that cause.
    const bool was_lost = released != nullptr && !released->released &&
                          released->cause != core::Cause::kNone &&
                          hold.end_cause == core::Cause::kReleased;
    holds_.Finish(hold, was_lost ? released->cause : hold.end_cause);
  }
  requests_.Respond(waiting, std::move(response.reply));
}

// Freezes a hold on a local session when it reaches hold_max, and returns when to look again. As at
// the service, such a hold is examined only when the limit passes that was in force at its grant.
// Other holds are examined at each renewal.
BootTime HoldReconciler::EnforceHoldMax(Hold& hold) {
  if (!hold.IsRenewable()) {
    return kNever;
  }
  QueryGrantTimeIfUnknown(hold);
  if (!hold.HasLocalSession() || hold.hold_max == Duration{}) {
    return kNever;
  }
  if (timers_.now() >= hold.granted_at + hold.hold_max) {
    hold.hold_max = hold.shared->HoldMax();
  }
  if (hold.hold_max == Duration{}) {
    return kNever;
  }
  if (timers_.now() < hold.granted_at + hold.hold_max) {
    return shared_sessions_.RefreshPolicyBefore(hold.shared, hold.granted_at + hold.hold_max);
  }
  hold.expires_at = holds_.ExpiryOf(hold);
  hold.freeze_cause = core::Cause::kHoldLimit;
  holds_.RecordRevocation(hold);
  return kNever;
}

void HoldReconciler::QueryGrantTimeIfUnknown(Hold& hold) {
  if (!hold.needs_grant_time || hold.shared->HoldMax() == Duration{}) {
    return;
  }
  Identity* identity = shared_sessions_.FindLink(*hold.shared, hold.handle);
  if (identity == nullptr) {
    return;
  }
  hold.needs_grant_time = false;
  links_.Send(
      *identity, QueryFor(hold), {},
      [this, handle = hold.handle](Response& response) {
        Hold* described = holds_.Find(handle);
        if (described == nullptr || described->HasEnded()) {
          return;
        }
        described->needs_grant_time = !std::holds_alternative<core::View>(response.reply.answer);
        const core::HolderView* holder = FirstHolderIn(response.reply);
        if (holder != nullptr && holder->token == described->token) {
          described->granted_at = std::min(described->granted_at, timers_.now() - holder->held_for);
          timers_.WakeNow(handle);
        }
      },
      timers_.now());
}

}  // namespace holdfast::sessions
