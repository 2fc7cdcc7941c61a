// From the request for a lock to its grant. The service decides, under the request id of the
// process; a hold is written down before it is asked for, so that none is on the session unknown.
#include <algorithm>

#include "agent/sessions/session_proxy.h"
#include "common/base/errors.h"

namespace holdfast::sidecar {
namespace {

core::Refused RefusedAs(core::RefusalCode code, core::Cause cause = core::Cause::kNone) {
  core::Refused refused;
  refused.code = code;
  refused.cause = cause;
  return refused;
}

}  // namespace

Hold* Sidecar::FindRequest(const Asker& asker, const std::string& request_id) {
  const auto known = requests_.find({asker.identity.principal, asker.name_space, request_id});
  const auto hold = known == requests_.end() ? holds_.end() : holds_.find(known->second);
  return hold == holds_.end() ? nullptr : &hold->second;
}

bool Sidecar::Decide(const Asker& asker, const core::Acquire& command) {
  const RequestKey key(asker.identity.principal, asker.name_space, command.request_id);
  if (requests_.contains(key)) {
    Hold* hold = FindRequest(asker, command.request_id);
    return hold != nullptr && hold->fingerprint == core::FingerprintOf(command)
               ? Repeat(asker, *hold)
               : Answer(asker, RefusedAs(core::RefusalCode::kRequestIdReused));
  }
  LocalSession* session = FindSession(asker, command.session);
  if (passed_requests_.contains(key) || (session == nullptr && !IsZero(command.session))) {
    return PassAcquire(asker, command);
  }
  if (session != nullptr && session->ended != core::Cause::kNone) {
    return Answer(asker, RefusedAs(core::RefusalCode::kSessionEnded));
  }
  if (session == nullptr || !session->holds.contains(command.resource)) {
    return Begin(asker, command, session);
  }
  const bool is_held = holds_.at(session->holds.at(command.resource)).IsGranted();
  Hold& refused = NewHold(session->tenant, command);
  refused.ended = core::Cause::kCancelled;
  refused.refusal = is_held ? core::RefusalCode::kAlreadyHeld : core::RefusalCode::kAlreadyWaiting;
  refused.gone = true;
  Remember(refused.handle);
  return Repeat(asker, refused);
}

Hold& Sidecar::NewHold(const std::shared_ptr<Tenant>& tenant, const core::Acquire& command) {
  const Id128 handle = clock_.NewId();
  Hold& hold = holds_[handle];
  hold.handle = handle;
  hold.tenant = tenant;
  hold.asked = command;
  hold.fingerprint = core::FingerprintOf(command);
  requests_[KeyOf(*tenant, command.request_id)] = handle;
  return hold;
}

bool Sidecar::Begin(const Asker& asker, const core::Acquire& command, LocalSession* session) {
  const std::shared_ptr<Tenant> tenant = session != nullptr ? session->tenant : TenantOf(asker);
  if (tenant == nullptr) {
    return PassAcquire(asker, command);
  }
  if (!tenant->IsSafe() || !asker.identity.up || WaitsForPolicy(tenant)) {
    return false;
  }
  const core::Policy& policy = *tenant->policy;
  const Duration ttl = session != nullptr          ? session->ttl
                       : command.ttl == Duration{} ? policy.ttl_default
                                                   : command.ttl;
  if (session == nullptr && !tenant->KeepsLocally(ttl)) {
    return PassAcquire(asker, command);
  }
  Hold& hold = NewHold(tenant, command);
  const Id128& handle = hold.handle;
  hold.local_session = command.session;
  hold.ttl = ttl;
  hold.revocations = tenant->revocations;
  // A grant whose answer was lost is found again by its request id. Where the service could forget
  // that first, it has to be one that expires by itself.
  const bool on_session =
      policy.request_memory > 2 * tenant->ttl + options_.grace + policy.detach_grace &&
      tenant->claimed.insert(command.resource).second;
  hold.asked.session = on_session ? tenant->session : Id128{};
  hold.asked.ttl =
      on_session ? Duration{} : std::clamp(tenant->ttl, policy.ttl_min, policy.ttl_max);
  // The watermark of the process may pass an acquire whose end the agent has yet to learn.
  if (!command.client.client_id.empty()) {
    undecided_.insert(++last_sequence_);
    hold.asked.client = {client_id_, last_sequence_, *undecided_.begin()};
  }
  tenant->holds.insert(handle);
  if (session != nullptr) {
    session->holds[command.resource] = handle;
  }
  out_.saves.emplace_back(handle, RecordOf(hold));
  return AskFor(asker, hold);
}

// The same request id again: the first answer, or what has become of it.
bool Sidecar::Repeat(const Asker& asker, Hold& hold) {
  if (hold.HasEnded()) {
    const bool was_granted = hold.refusal == core::RefusalCode::kEnded;
    return IsSeenEnded(hold) &&
           Answer(asker, RefusedAs(hold.refusal, was_granted ? hold.ended : core::Cause::kNone));
  }
  if (!hold.IsGranted()) {
    if (asker.identity.up) {
      return AskFor(asker, hold);
    }
    Detach(hold);  // its process is still there
    return false;
  }
  if (!hold.provisional && !IsPromised(hold)) {
    return false;
  }
  if (IsZero(hold.local_session) && !hold.let_go) {
    processes_.Tie(hold.handle, *asker.call.sender);
  }
  const Duration left = hold.let_go ? Duration{} : std::min(hold.ttl, UntilOf(hold) - now_);
  return AnswerSaving(asker, GrantOf(hold, LeftOf(hold, left)));
}

// Anew for each request of the process: what the answer promises counts from when that was sent.
bool Sidecar::AskFor(const Asker& asker, Hold& hold) {
  if (IsZero(hold.local_session) && !processes_.Tie(hold.handle, *asker.call.sender)) {
    if (hold.call == 0) {
      Detach(hold);
    }
    return Answer(asker.call.id, {.answer = UnavailableError("the connection has closed")});
  }
  if (hold.asking != 0) {
    links_.Abandon(hold.asking);
    hold.may_be_done = true;
  }
  Answer(std::exchange(hold.call, asker.call.id),
         {.answer = core::Outcome(RefusedAs(core::RefusalCode::kSuperseded))});
  asker.call.hold = hold.handle;
  hold.until = kNever;
  Ask(hold, asker.identity, hold.asked, hold.asked.wait, &Sidecar::OnAcquired);
  return true;
}

void Sidecar::OnAcquired(Hold& hold, Heard& heard) {
  const CallId call = std::exchange(hold.call, 0);
  auto* refused = relay::Outcome<core::Refused>(heard.reply);
  if (refused != nullptr) {
    TellOfDelay(*refused);
  }
  const auto* error = std::get_if<Error>(&heard.reply.answer);
  if (auto* granted = relay::Outcome<core::Granted>(heard.reply)) {
    NoteGrant(hold, *granted, heard.timing);
    // The request of the process came before ours, and its end is not that of the agent's session.
    Duration remaining = std::min(hold.ttl, Surely(granted->remaining));
    if (hold.provisional || IsZero(hold.local_session)) {
      hold.until = now_ + (hold.provisional ? remaining : hold.ttl);
    }
    remaining = std::min(remaining, UntilOf(hold) - now_);
    if (!hold.IsOnSession()) {  // A lease of its own also ends here with the agent's session (A1).
      remaining = std::min(remaining, std::max(hold.tenant->lease.deadline() - now_, Duration{}));
    }
    *granted = GrantOf(hold, remaining);
  } else if (error != nullptr && (error->code == ErrorCode::kUnknownOutcome || hold.may_be_done)) {
    hold.may_be_done = true;
    Detach(hold);
  } else {
    if (refused == nullptr || refused->code == core::RefusalCode::kRequestIdReused) {
      requests_.erase(KeyOf(*hold.tenant, hold.asked.request_id));  // nothing was done
    }
    const core::RefusalCode code = refused != nullptr ? refused->code : hold.refusal;
    const core::Cause cause = refused != nullptr ? refused->cause : core::Cause::kNone;
    Finish(hold, cause != core::Cause::kNone ? cause : core::Cause::kCancelled);
    hold.refusal = code;
    if (code == core::RefusalCode::kSessionEnded && hold.IsOnSession()) {
      hold.tenant->lease.OnGone();
      WakeAt(hold.tenant->key, now_);
    }
  }
  Answer(call, std::move(heard.reply));
}

// The service takes for held what has ended here and waits for its lock-delay.
void Sidecar::TellOfDelay(core::Refused& refused) const {
  const auto delayed = refused.code == core::RefusalCode::kHeld && refused.holder != nullptr
                           ? delayed_.find(refused.holder->token)
                           : delayed_.end();
  if (delayed != delayed_.end()) {
    refused.code = core::RefusalCode::kDelayed;
    refused.holder.reset();
    refused.retry_after = std::max(delayed->second - now_, Duration{});
  }
}

void Sidecar::NoteGrant(Hold& hold, const core::Granted& granted, const Timing& timing) {
  hold.lease = granted.lease_id;
  hold.token = granted.token;
  hold.guarantee = granted.guarantee;
  hold.provisional = granted.provisional;
  hold.promised = PromisedUntil(timing, granted.remaining);
  hold.granted_at = now_;
  hold.needs_grant_time = hold.may_be_done;
  hold.hold_max = hold.tenant->HoldMax();
  if (hold.asked.client.client_id == client_id_) {
    undecided_.erase(hold.asked.client.sequence);
  }
  // One that was granted to an earlier attempt may have been broken since.
  hold.checks = hold.may_be_done && !hold.provisional;
  out_.saves.emplace_back(hold.handle, RecordOf(hold));
}

core::Granted Sidecar::GrantOf(const Hold& hold, Duration remaining) {
  return {hold.handle,
          hold.token,
          hold.ttl,
          remaining,
          hold.provisional,
          hold.guarantee,
          clock_.Wall() + remaining};
}

// Nobody waits for its answer. As at the service, it keeps its place for a while.
void Sidecar::Detach(Hold& hold) {
  if (hold.IsGranted() || hold.HasEnded() || hold.call != 0) {
    return;
  }
  if (hold.asking != 0) {
    links_.Abandon(std::exchange(hold.asking, 0));
    hold.may_be_done = true;
  }
  hold.until = now_ + std::max<Duration>(hold.tenant->policy->detach_grace, Seconds(1));
  WakeAt(hold.handle, hold.until);
}

bool Sidecar::Decide(const Asker& asker, const core::Cancel& command) {
  using Result = core::CancelResult;
  Hold* hold = FindRequest(asker, command.request_id);
  if (hold == nullptr) {
    return PassOn(asker, asker.call.request);
  }
  if (hold->asked.resource != command.resource || hold->asked.owner != command.owner) {
    return Answer(asker, core::Cancelled{Result::kNotYours});
  }
  if (!hold->IsGranted() && !hold->HasEnded()) {
    return AskToCancel(asker, *hold);
  }
  if (!hold->HasEnded() && !hold->provisional) {
    return Answer(asker, core::Cancelled{Result::kStillGranted});
  }
  // The service may have forgotten its request id by now, so it is released.
  hold->cancelled_by = hold->HasEnded() ? hold->cancelled_by : asker.call.id;
  End(*hold, core::Cause::kCancelled);
  asker.call.has_effect = hold->ended == core::Cause::kCancelled;
  return IsSeenEnded(*hold) && Answer(asker, core::Cancelled{hold->cancelled_by == asker.call.id
                                                                 ? Result::kProvisionalReleased
                                                                 : Result::kAlreadyOver});
}

// Only the service knows whether it was granted meanwhile.
bool Sidecar::AskToCancel(const Asker& asker, const Hold& hold) {
  if (!asker.identity.up) {
    return false;
  }
  const core::Acquire& asked = hold.asked;
  asker.call.asking = links_.Ask(
      asker.identity,
      core::Command{{},
                    asker.name_space,
                    core::Cancel{asked.resource, asked.request_id, asked.owner, asked.client}},
      {},
      [this, id = asker.call.id, handle = hold.handle](Heard& heard) {
        const auto* cancelled = relay::Outcome<core::Cancelled>(heard.reply);
        const auto still = holds_.find(handle);
        if (cancelled != nullptr && cancelled->Succeeded() &&
            cancelled->result != core::CancelResult::kStillGranted && still != holds_.end() &&
            !still->second.gone) {
          Finish(still->second, core::Cause::kCancelled);
        }
        Answer(id, std::move(heard.reply));
      },
      now_);
  return true;
}

}  // namespace holdfast::sidecar
