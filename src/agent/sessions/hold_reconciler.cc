// A lock of a process from its grant on: renewed here, confirmed and released at the service.
#include <algorithm>

#include "agent/sessions/session_proxy.h"
#include "common/base/planted.h"

namespace holdfast::sidecar {
namespace {

constexpr Duration kPauseToAskAgain = Millis(200);

bool IsLetGo(core::Cause cause) {
  return cause == core::Cause::kReleased || cause == core::Cause::kSessionClosed ||
         cause == core::Cause::kCancelled || cause == core::Cause::kUnconfirmed;
}

core::Cause WhyItIsOver(const Hold& hold) {
  return !hold.IsGranted()                       ? core::Cause::kCancelled
         : hold.let_go                           ? core::Cause::kReleased
         : hold.frozen == core::Cause::kRevoking ? core::Cause::kBroken
         : hold.provisional                      ? core::Cause::kUnconfirmed
                                                 : core::Cause::kExpired;
}

// Of a lease of its own, as often as the session is kept alive.
BootTime RenewsAt(const Hold& hold) {
  const bool renews = hold.IsGranted() && !hold.IsOnSession() && !hold.provisional &&
                      hold.frozen == core::Cause::kNone;
  return renews ? hold.promised - hold.asked.ttl * 3 / 5 : kNever;
}

}  // namespace

Hold* Sidecar::FindHold(const Asker& asker, const Id128& handle, const std::string& resource) {
  const auto found = holds_.find(handle);
  const bool fits = found != holds_.end() && found->second.IsGranted() &&
                    found->second.asked.resource == resource &&
                    found->second.tenant->principal == asker.identity.principal &&
                    found->second.tenant->name_space == asker.name_space;
  return fits ? &found->second : nullptr;
}

// Of one that has not ended.
BootTime Sidecar::UntilOf(const Hold& hold) const {
  return IsZero(hold.local_session) ? hold.until
                                    : std::min(hold.until, sessions_.at(hold.local_session).until);
}

// Of one that has ended: whether that may be told. Who is told may ask another way at once, and
// must not find it held; but nobody waits for a lock-delay, or for a service that is away.
bool Sidecar::IsSeenEnded(const Hold& hold) const {
  return hold.gone || now_ < hold.ask_at || unlinked_.contains(hold.handle);
}

// Whether anything may be promised of it now. If not, the service is asked.
bool Sidecar::IsPromised(Hold& hold) {
  const bool known =
      hold.frozen != core::Cause::kNone || (!hold.provisional && now_ < hold.promised);
  if (!known) {
    hold.checks = true;
    WakeAt(hold.handle, now_);
  }
  return known && hold.tenant->IsSafe();
}

// A1. The end of the session counts for a lease of its own, too: nobody renews that afterwards.
Duration Sidecar::LeftOf(const Hold& hold, Duration at_most) const {
  const Duration promised = std::min(hold.promised, hold.tenant->lease.deadline()) - now_;
  return Planted(Bug::kPromisesBeyondSession) ? at_most
                                              : std::min(std::max(promised, Duration{}), at_most);
}

bool Sidecar::Decide(const Asker& asker, const core::Renew& command) {
  Hold* hold = FindHold(asker, command.lease_id, command.resource);
  if (hold == nullptr) {
    return PassRenewal(asker, command.lease_id, core::NotRenewed{core::Cause::kReleased, {}, {}});
  }
  if (hold->HasEnded()) {
    return IsSeenEnded(*hold) && AnswerSaving(asker, core::NotRenewed{hold->ended, {}, {}});
  }
  if (!IsPromised(*hold) || WaitsForPolicy(hold->tenant)) {
    return false;
  }
  QueryGrantTime(*hold);
  const core::Cause refusal = hold->WhyNotRenewed(now_);
  if (refusal == core::Cause::kNone && IsZero(hold->local_session) &&
      processes_.Tie(hold->handle, *asker.call.sender)) {
    hold->until = now_ + hold->ttl;  // its timer finds that out
    hold->let_go = false;
  }
  const Duration left = hold->let_go ? Duration{} : LeftOf(*hold, UntilOf(*hold) - now_);
  return refusal == core::Cause::kNone
             ? AnswerSaving(asker, core::Renewed{hold->ttl, left})
             : AnswerSaving(asker, core::NotRenewed{refusal, left, hold->reason});
}

// Answered when the service has done it; the agent sees to that also if it cannot answer.
bool Sidecar::Decide(const Asker& asker, const core::Release& command) {
  Hold* hold = FindHold(asker, command.lease_id, command.resource);
  if (hold == nullptr) {
    return PassOn(asker, asker.call.request);
  }
  End(*hold, core::Cause::kReleased);
  asker.call.has_effect = hold->ended == core::Cause::kReleased;
  if (hold->ended != core::Cause::kReleased || hold->gone) {
    return IsSeenEnded(*hold) &&
           Answer(asker, core::Released{hold->ended == core::Cause::kReleased, hold->ended});
  }
  Tend(*hold);
  if (hold->asking == 0 || hold->call != 0) {
    return false;
  }
  hold->call = asker.call.id;
  asker.call.hold = hold->handle;
  return true;
}

bool Sidecar::Decide(const Asker& asker, const core::Proclaim& command) {
  const Hold* hold = FindHold(asker, command.lease_id, command.resource);
  if (hold != nullptr && hold->HasEnded()) {
    return IsSeenEnded(*hold) && Answer(asker, core::Proclaimed{false, hold->ended});
  }
  core::Proclaim proclaim = command;
  proclaim.lease_id = hold != nullptr ? hold->lease : command.lease_id;
  return PassOn(asker, core::Command{{}, asker.name_space, std::move(proclaim)});
}

void Sidecar::Tend(Hold& hold) {
  if (!hold.HasEnded() && now_ >= hold.until) {
    End(hold, WhyItIsOver(hold));
  }
  if (hold.gone) {
    return;
  }
  BootTime ask_at = hold.HasEnded() || hold.checks ? now_ : RenewsAt(hold);
  ask_at = hold.asking != 0 ? kNever : std::max(ask_at, hold.ask_at);
  if (ask_at <= now_) {
    ask_at = kNever;
    Identity* identity = LinkFor(*hold.tenant, hold.handle);
    if (identity != nullptr && hold.HasEnded()) {
      Leave(hold, *identity);
    } else if (identity != nullptr) {
      ++counts_.spent;
      hold.asked_at_revocations = hold.tenant->revocations;
      Ask(hold, *identity, core::Renew{hold.asked.resource, hold.lease}, {}, &Sidecar::OnRenewed);
    }
  }
  if (hold.HasEnded()) {
    return WakeAt(hold.handle, ask_at);
  }
  const BootTime limit_at = EnforceHoldMax(hold);
  // If it expires, its lock-delay comes from the policy.
  WakeAt(hold.handle, std::min({ask_at, limit_at, RefreshPolicyBefore(hold.tenant, hold.until)}));
}

void Sidecar::Ask(Hold& hold, Identity& identity, core::CommandBody body, Duration waits,
                  void (Sidecar::*on_heard)(Hold&, Heard&)) {
  hold.asking = links_.Ask(
      identity, core::Command{{}, hold.tenant->name_space, std::move(body)}, waits,
      [this, &hold, on_heard](Heard& heard) {
        hold.asking = 0;
        (this->*on_heard)(hold, heard);
        Tend(hold);
      },
      now_);
}

void Sidecar::OnRenewed(Hold& hold, Heard& heard) {
  const auto* renewed = relay::Outcome<core::Renewed>(heard.reply);
  const auto* refused = relay::Outcome<core::NotRenewed>(heard.reply);
  if (std::holds_alternative<Error>(heard.reply.answer)) {
    hold.ask_at = now_ + kPauseToAskAgain;
    return;
  }
  stirred_ = true;
  if (renewed != nullptr) {
    hold.promised = std::max(hold.promised, PromisedUntil(heard.timing, renewed->remaining));
    hold.revocations = hold.asked_at_revocations;
    hold.checks = hold.IsOnSession() && hold.revocations != hold.tenant->revocations;
    if (std::exchange(hold.provisional, false)) {
      hold.hold_max = hold.tenant->HoldMax();
      hold.until = hold.let_go ? hold.until : IsZero(hold.local_session) ? now_ + hold.ttl : kNever;
      out_.saves.emplace_back(hold.handle, RecordOf(hold));
    }
    return;
  }
  NoteRevoked(hold);
  const core::Cause cause = refused != nullptr ? refused->cause : core::Cause::kNamespaceDeleted;
  if (cause != core::Cause::kRevoking && cause != core::Cause::kHoldLimit) {
    return Finish(hold, cause);
  }
  // Also a provisional grant keeps what it was promised (A2).
  hold.promised = std::max(hold.promised, PromisedUntil(heard.timing, refused->remaining));
  hold.until = UntilOf(hold);
  hold.frozen = cause;
  hold.reason = refused->reason;
  hold.checks = false;
}

// The keepalives of its local session do not stand for it any more.
void Sidecar::NoteRevoked(const Hold& hold) {
  if (!IsZero(hold.local_session)) {
    LocalSession& session = sessions_.at(hold.local_session);
    ++session.revocations;
    out_.saves.emplace_back(session.id, RecordOf(session));
  }
}

// What was never seen granted is cancelled; if it is granted all the same, its request gives the
// lease id to release it with.
void Sidecar::Leave(Hold& hold, Identity& identity) {
  const core::Acquire& asked = hold.asked;
  core::CommandBody body = asked;
  if (hold.IsGranted()) {
    body = core::Release{asked.resource, hold.lease};
  } else if (!hold.cancelled) {
    body = core::Cancel{asked.resource, asked.request_id, asked.owner, asked.client};
  }
  Ask(hold, identity, std::move(body), {}, &Sidecar::OnLeft);
}

void Sidecar::OnLeft(Hold& hold, Heard& heard) {
  const auto* cancelled = relay::Outcome<core::Cancelled>(heard.reply);
  const auto* released = relay::Outcome<core::Released>(heard.reply);
  const CallId call = std::exchange(hold.call, 0);
  const auto* error = std::get_if<Error>(&heard.reply.answer);
  if (error != nullptr && error->code == ErrorCode::kPermissionDenied) {
    // The identity has lost its right to the lock, which would stay on the session for ever. The
    // only way to free it is to let that session expire.
    if (hold.IsOnSession()) {
      hold.tenant->lease.OnGone();
      WakeAt(hold.tenant->key, now_);
    }
    Answer(call, std::move(heard.reply));
    return Finish(hold, hold.ended);
  }
  if (error != nullptr ||
      (cancelled != nullptr && cancelled->result == core::CancelResult::kMemoryFull)) {
    hold.ask_at = now_ + kPauseToAskAgain;
  } else if (cancelled != nullptr && cancelled->result == core::CancelResult::kStillGranted) {
    hold.cancelled = true;
  } else if (const auto* granted = relay::Outcome<core::Granted>(heard.reply)) {
    NoteGrant(hold, *granted, heard.timing);
  } else {
    if (released != nullptr && !released->released && hold.ended == core::Cause::kReleased) {
      hold.ended = released->cause;
    }
    Finish(hold, hold.ended);
  }
  Answer(call, std::move(heard.reply));
}

// For its process. One that did not let go may still be at work, so the lock-delay passes before
// the release, after which the service has none.
void Sidecar::End(Hold& hold, core::Cause cause) {
  if (hold.HasEnded()) {
    return;
  }
  hold.ended = cause;
  const bool was_in_use = hold.IsGranted() && (!hold.provisional || cause == core::Cause::kBroken);
  hold.delay = was_in_use && !IsLetGo(cause) ? hold.tenant->policy->lock_delay : Duration{};
  AskAfterDelay(hold);
  links_.Abandon(std::exchange(hold.asking, 0));
  if (!hold.IsGranted()) {
    core::Refused refused;
    refused.code = cause == core::Cause::kCancelled ? core::RefusalCode::kCancelled
                                                    : core::RefusalCode::kSessionEnded;
    refused.cause = cause;
    hold.refusal = refused.code;
    Answer(std::exchange(hold.call, 0), {.answer = core::Outcome(std::move(refused))});
  }
  if (!IsZero(hold.local_session)) {
    LocalSession& session = sessions_.at(hold.local_session);
    session.holds.erase(hold.asked.resource);
    ++session.leaving;
  }
  processes_.Untie(hold.handle);
  out_.saves.emplace_back(hold.handle, RecordOf(hold));
  WakeAt(hold.handle, now_);
}

// Its lock-delay, if it has one, begins now.
void Sidecar::AskAfterDelay(Hold& hold) {
  hold.ask_at = now_ + hold.delay;
  if (hold.delay > Duration{}) {
    delayed_[hold.token] = hold.ask_at;
  }
}

// The service has nothing of it any more, or nothing that will stay.
void Sidecar::Finish(Hold& hold, core::Cause cause) {
  End(hold, cause);
  if (hold.ended == core::Cause::kReleased) {
    hold.ended = cause;  // If it ended otherwise first, a repeated release must not claim success.
  }
  links_.Abandon(std::exchange(hold.asking, 0));
  Answer(std::exchange(hold.call, 0), {.answer = core::Outcome(core::Released{false, cause})});
  hold.gone = true;
  delayed_.erase(hold.token);
  hold.tenant->holds.erase(hold.handle);
  hold.tenant->used_at = now_;
  if (hold.IsOnSession()) {
    hold.tenant->claimed.erase(hold.asked.resource);
  }
  if (hold.asked.client.client_id == client_id_) {
    undecided_.erase(hold.asked.client.sequence);
  }
  if (const auto session = sessions_.find(hold.local_session); session != sessions_.end()) {
    --session->second.leaving;
  }
  hold.asked.metadata = {};
  hold.asked.value = {};
  stirred_ = true;
  Remember(hold.handle);
}

}  // namespace holdfast::sidecar
