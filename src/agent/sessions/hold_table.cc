// The state transitions of a hold (one acquire of a local process), and the limits on what the
// agent promises about it.
#include "agent/sessions/hold_table.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/base/planted.h"

namespace holdfast::sessions {
namespace {

// Whether the cause shows that the process no longer acts as the holder, or never did.
bool IsVoluntary(core::Cause cause) {
  return cause == core::Cause::kReleased || cause == core::Cause::kSessionClosed ||
         cause == core::Cause::kCancelled || cause == core::Cause::kUnconfirmed;
}

}  // namespace

core::Refused MakeRefusal(core::RefusalCode code, core::Cause cause) {
  core::Refused refused;
  refused.code = code;
  refused.cause = cause;
  return refused;
}

HoldTable::HoldTable(const Dependencies& dependencies, Duration grace)
    : clock_(dependencies.clock),
      timers_(dependencies.timers),
      links_(dependencies.links),
      connections_(dependencies.connections),
      requests_(dependencies.requests),
      request_index_(dependencies.request_index),
      local_sessions_(dependencies.local_sessions),
      out_(dependencies.out),
      grace_(grace),
      client_id_(ToHex(clock_.NewId())) {}

// The file has no times. Every promise from before the restart ends within one ttl from now, so a
// full ttl ensures that nothing is released early. A lock-delay starts over for the same reason.
void HoldTable::Restore(std::map<Id128, Hold> saved) {
  HF_CHECK(holds_.empty(), "holds are restored before the first request");
  const BootTime now = timers_.now();
  holds_ = std::move(saved);
  for (auto& [handle, hold] : holds_) {
    SharedSession& shared = *hold.shared;
    const Duration lifetime =
        hold.IsGranted() ? hold.ttl : std::max(hold.ttl, shared.policy().detach_grace);
    hold.expires_at = hold.HasLocalSession() && hold.IsRenewable() ? kNever : now + lifetime;
    StartLockDelay(hold);
    hold.outcome_unknown = true;
    hold.granted_at = now;
    hold.needs_grant_time = true;
    hold.hold_max = shared.HoldMax();
    hold.needs_renewal = hold.IsRenewable();
    shared.holds.insert(handle);
    if (hold.HasEnded()) {
      hold.local_session = {};
    } else if (hold.HasLocalSession()) {
      local_sessions_.Get(hold.local_session).holds.emplace(hold.acquire.resource, handle);
    }
    request_index_.Add(MakeRequestKey(shared, hold.acquire.request_id), handle);
    timers_.WakeNow(handle);
  }
}

Hold& HoldTable::Insert(const std::shared_ptr<SharedSession>& shared,
                        const core::Acquire& command) {
  const Id128 handle = clock_.NewId();
  Hold& hold = holds_[handle];
  hold.handle = handle;
  hold.shared = shared;
  hold.acquire = command;
  hold.fingerprint = core::FingerprintOf(command);
  request_index_.Add(MakeRequestKey(*shared, command.request_id), handle);
  return hold;
}

Hold& HoldTable::Create(const std::shared_ptr<SharedSession>& shared, const core::Acquire& command,
                        Duration ttl, const core::Process* process) {
  HF_CHECK(shared->IsSafe(), "a hold starts on a safe shared session");
  const core::Policy& policy = shared->policy();
  Hold& hold = Insert(shared, command);
  if (Planted(Bug::kAgentDropsShare)) {
    hold.acquire.share.reset();
  }
  // The hold's fingerprint does not include the process, so another one may retry the request.
  if (process != nullptr) {
    core::AddProcess(*process, hold.acquire.metadata);
  }
  hold.local_session = command.session;
  hold.ttl = ttl;
  hold.revocations = shared->revocations;
  // If the response to a grant is lost, the agent finds the grant again by its request id. Where
  // the service could forget that id first, the lock needs a separate lease that expires by itself.
  const bool on_shared_session =
      policy.request_memory > 2 * shared->ttl + grace_ + policy.detach_grace &&
      shared->AddClaim(hold.acquire);
  hold.acquire.session = on_shared_session ? shared->session_id : Id128{};
  hold.acquire.ttl =
      on_shared_session ? Duration{} : std::clamp(shared->ttl, policy.ttl_min, policy.ttl_max);
  // The agent substitutes its own watermark, because that of the process could pass an acquire
  // whose outcome the agent has yet to learn.
  if (!command.client.client_id.empty()) {
    undecided_sequences_.insert(++last_sequence_);
    hold.acquire.client = {client_id_, last_sequence_, *undecided_sequences_.begin()};
  }
  shared->holds.insert(hold.handle);
  if (hold.HasLocalSession()) {
    LocalSession& session = local_sessions_.Get(hold.local_session);
    HF_CHECK(!session.HasEnded() && FindConflict(session, command) == core::RefusalCode::kNone,
             "a live local session has several claims to a resource only if all are shared");
    session.holds.emplace(command.resource, hold.handle);
  }
  out_.saves.emplace_back(hold.handle, EncodeRecord(hold));
  return hold;
}

Hold& HoldTable::CreateRefused(const std::shared_ptr<SharedSession>& shared,
                               const core::Acquire& command, core::RefusalCode code) {
  Hold& hold = Insert(shared, command);
  hold.end_cause = core::Cause::kCancelled;
  hold.refusal = code;
  Retire(hold);
  return hold;
}

Hold* HoldTable::Find(const Id128& handle) {
  const auto found = holds_.find(handle);
  return found != holds_.end() ? &found->second : nullptr;
}

Hold& HoldTable::Get(const Id128& handle) {
  Hold* hold = Find(handle);
  HF_CHECK(hold != nullptr, "a hold is kept for as long as a session lists it");
  return *hold;
}

// The claims of a session to one resource all have the same mode.
core::RefusalCode HoldTable::FindConflict(const LocalSession& session,
                                          const core::Acquire& command) const {
  core::RefusalCode conflict = core::RefusalCode::kNone;
  for (auto at = session.holds.lower_bound({command.resource, {}});
       at != session.holds.end() && at->first == command.resource; ++at) {
    const Hold& hold = holds_.at(at->second);
    if (hold.acquire.share.has_value() && command.share.has_value()) {
      break;
    }
    if (hold.IsGranted()) {
      return core::RefusalCode::kAlreadyHeld;
    }
    conflict = core::RefusalCode::kAlreadyWaiting;
  }
  return conflict;
}

void HoldTable::RecordGrant(Hold& hold, const core::Granted& granted, const Timing& timing) {
  HF_CHECK(!hold.finished, "the record of a finished hold is not written again");
  hold.lease_id = granted.lease_id;
  hold.token = granted.token;
  hold.granted_share = granted.shared;
  hold.guarantee = granted.guarantee;
  hold.provisional = granted.provisional;
  hold.promised_until = PromisedUntil(timing, granted.remaining);
  hold.granted_at = timers_.now();
  hold.needs_grant_time = hold.outcome_unknown;
  hold.hold_max = hold.shared->HoldMax();
  MarkDecided(hold);
  // A lock that was granted to an earlier attempt may have been broken since.
  hold.needs_renewal = hold.outcome_unknown && !hold.provisional;
  out_.saves.emplace_back(hold.handle, EncodeRecord(hold));
}

void HoldTable::RecordConfirmation(Hold& hold) {
  HF_CHECK(hold.provisional && !hold.HasEnded(), "only a live provisional grant is confirmed");
  hold.provisional = false;
  hold.hold_max = hold.shared->HoldMax();
  if (!hold.disconnected) {
    hold.expires_at = hold.HasLocalSession() ? kNever : timers_.now() + hold.ttl;
  }
  out_.saves.emplace_back(hold.handle, EncodeRecord(hold));
}

void HoldTable::RecordRevocation(const Hold& hold) {
  if (hold.HasLocalSession()) {
    local_sessions_.RecordRevocation(local_sessions_.Get(hold.local_session));
  }
}

void HoldTable::Detach(Hold& hold) {
  if (hold.IsGranted() || hold.HasEnded() || hold.waiting_request != 0) {
    return;
  }
  if (hold.in_flight != 0) {
    links_.Abandon(std::exchange(hold.in_flight, 0));
    hold.outcome_unknown = true;
  }
  hold.expires_at =
      timers_.now() + std::max<Duration>(hold.shared->policy().detach_grace, Seconds(1));
  timers_.WakeAt(hold.handle, hold.expires_at);
}

void HoldTable::End(Hold& hold, core::Cause cause) {
  HF_CHECK(cause != core::Cause::kNone, "a hold ends with a cause");
  if (hold.HasEnded()) {
    return;
  }
  hold.end_cause = cause;
  // A process that did not give the lock up may still be working under it. The service applies no
  // lock-delay to a release, so the agent waits for that long before it sends the release.
  const bool was_in_use = hold.IsGranted() && (!hold.provisional || cause == core::Cause::kBroken);
  hold.lock_delay =
      was_in_use && !IsVoluntary(cause) ? hold.shared->policy().lock_delay : Duration{};
  StartLockDelay(hold);
  links_.Abandon(std::exchange(hold.in_flight, 0));
  if (!hold.IsGranted()) {
    const bool left_queue =
        cause == core::Cause::kCancelled || cause == core::Cause::kDetachedTooLong;
    hold.refusal = left_queue ? core::RefusalCode::kCancelled : core::RefusalCode::kSessionEnded;
    requests_.Respond(std::exchange(hold.waiting_request, 0),
                      {.answer = core::Outcome(MakeRefusal(hold.refusal, cause))});
  }
  if (hold.HasLocalSession()) {
    LocalSession& session = local_sessions_.Get(hold.local_session);
    session.holds.erase({hold.acquire.resource, hold.handle});
    ++session.releasing;
  }
  connections_.ClearOwner(hold.handle);
  out_.saves.emplace_back(hold.handle, EncodeRecord(hold));
  timers_.WakeNow(hold.handle);
}

void HoldTable::StartLockDelay(Hold& hold) {
  hold.send_after = timers_.now() + hold.lock_delay;
  if (hold.lock_delay > Duration{}) {
    lock_delays_[hold.token] = {&hold, hold.send_after};
  }
}

void HoldTable::Finish(Hold& hold, core::Cause cause) {
  HF_CHECK(!hold.finished, "a hold is finished only once");
  End(hold, cause);
  if (hold.end_cause == core::Cause::kReleased) {
    // If the lock ended in another way before the release arrived, a retry must not claim success.
    hold.end_cause = cause;
  }
  links_.Abandon(std::exchange(hold.in_flight, 0));
  requests_.Respond(std::exchange(hold.waiting_request, 0),
                    {.answer = core::Outcome(core::Released{false, cause})});
  if (hold.lock_delay > Duration{}) {
    lock_delays_.erase(hold.token);
  }
  hold.shared->holds.erase(hold.handle);
  hold.shared->used_at = timers_.now();
  if (hold.IsOnSharedSession()) {
    hold.shared->RemoveClaim(hold.acquire);
  }
  MarkDecided(hold);
  if (LocalSession* session = local_sessions_.Find(hold.local_session)) {
    HF_CHECK(session->releasing > 0, "a local session counts its holds that have ended");
    --session->releasing;
  }
  // A finished hold stays in memory for retries, which do not need these large fields.
  hold.acquire.metadata = {};
  hold.acquire.value = {};
  timers_.RetryDeferred();
  Retire(hold);
}

// Lets the watermark pass the acquire. A hold from before a restart has another client id.
void HoldTable::MarkDecided(const Hold& hold) {
  if (hold.acquire.client.client_id == client_id_) {
    undecided_sequences_.erase(hold.acquire.client.sequence);
  }
}

// Erases the hold from the sessions file, and keeps it in memory only to answer retries.
void HoldTable::Retire(Hold& hold) {
  HF_CHECK(hold.in_flight == 0 && hold.waiting_request == 0, "nothing waits for a finished hold");
  hold.finished = true;
  connections_.ClearOwner(hold.handle);
  timers_.Cancel(hold.handle);
  out_.saves.emplace_back(hold.handle, "");
  request_index_.MarkFinished(hold.handle, [this](const Id128& handle) { Evict(handle); });
}

void HoldTable::Evict(const Id128& handle) {
  const Hold& hold = Get(handle);
  HF_CHECK(hold.finished && hold.HasEnded(), "only a finished hold is evicted");
  request_index_.Remove(MakeRequestKey(*hold.shared, hold.acquire.request_id), handle);
  holds_.erase(handle);
}

BootTime HoldTable::ExpiryOf(const Hold& hold) const {
  HF_CHECK(!hold.HasEnded(), "a hold that has ended has no expiry");
  return hold.HasLocalSession()
             ? std::min(hold.expires_at, local_sessions_.Get(hold.local_session).expires_at)
             : hold.expires_at;
}

bool HoldTable::EnsurePromise(Hold& hold) {
  HF_CHECK(hold.IsGranted(), "nothing is promised about a lock before its grant");
  const bool is_known =
      hold.IsFrozen() || (!hold.provisional && timers_.now() < hold.promised_until);
  if (!is_known) {
    hold.needs_renewal = true;
    timers_.WakeNow(hold.handle);
  }
  return is_known && hold.shared->IsSafe();
}

// No process is promised more than the service has promised to the agent (rule A1). The deadline of
// the shared session also limits a separate lease, because nobody renews that lease afterwards.
Duration HoldTable::LimitPromise(const Hold& hold, Duration at_most) const {
  const Duration promised =
      std::min(hold.promised_until, hold.shared->lease.deadline()) - timers_.now();
  return Planted(Bug::kPromisesBeyondSession) ? at_most
                                              : std::min(std::max(promised, Duration{}), at_most);
}

// A process that learns of the end may at once ask a node about the lock, and must not find it
// still held. So the response waits for the release, but not for a lock-delay or an outage.
bool HoldTable::CanReportEnd(const Hold& hold) const {
  return hold.finished || timers_.now() < hold.send_after || timers_.IsWaitingForLink(hold.handle);
}

std::optional<BootTime> HoldTable::FindLockDelay(core::Token oldest, std::uint32_t holders) const {
  const auto first = lock_delays_.find(oldest);
  if (first == lock_delays_.end()) {
    return std::nullopt;
  }
  const Hold& of_lock = *first->second.hold;
  BootTime until{};
  for (auto at = first; at != lock_delays_.end() && holders > 0; ++at) {
    const Hold& hold = *at->second.hold;
    if (hold.acquire.resource == of_lock.acquire.resource &&
        hold.shared->name_space == of_lock.shared->name_space) {
      until = std::max(until, at->second.until);
      --holders;
    }
  }
  return holders == 0 ? std::optional(until) : std::nullopt;
}

}  // namespace holdfast::sessions
