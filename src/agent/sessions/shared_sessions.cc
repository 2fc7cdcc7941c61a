// Opens the agent's sessions to the service, keeps them alive, and closes them when they are idle.
#include "agent/sessions/shared_sessions.h"

#include <algorithm>
#include <tuple>

#include "common/base/check.h"

namespace holdfast::sessions {
namespace {

constexpr Duration kSessionIdleTimeout = Seconds(60);
// After the service has refused to open a session, the agent does not try again for this long.
constexpr Duration kRefusalBackoff = Seconds(1);

bool IsTransientError(const engine::Reply& reply) {
  const Error* error = std::get_if<Error>(&reply.answer);
  return error != nullptr &&
         (error->code == ErrorCode::kUnavailable || error->code == ErrorCode::kUnknownOutcome ||
          error->code == ErrorCode::kOverloaded);
}

}  // namespace

SharedSessions::SharedSessions(Options options, Hooks hooks, Clock& clock, Timers& timers,
                               Links& links, Output& out)
    : options_(std::move(options)),
      hooks_(std::move(hooks)),
      clock_(clock),
      timers_(timers),
      links_(links),
      out_(out) {}

void SharedSessions::Restore(Map saved) {
  HF_CHECK(by_key_.empty(), "shared sessions are restored before the first request");
  by_key_ = std::move(saved);
  for (const auto& [key, shared] : by_key_) {
    by_name_[{shared->principal, shared->name_space}] = shared;
    shared->lease.Resume(shared->ttl, timers_.now());
    shared->used_at = timers_.now();
    timers_.WakeNow(key);
  }
}

std::shared_ptr<SharedSession> SharedSessions::GetOrOpen(const std::string& principal,
                                                         const std::string& name_space) {
  const std::pair name(principal, name_space);
  auto found = by_name_.find(name);
  if (found == by_name_.end()) {
    if (by_key_.size() >= kSessionsMax) {
      return nullptr;
    }
    const auto shared = std::make_shared<SharedSession>(options_.grace);
    shared->key = clock_.NewId();
    std::tie(shared->principal, shared->name_space) = name;
    by_key_[shared->key] = shared;
    found = by_name_.emplace(name, shared).first;
    timers_.WakeNow(shared->key);
  }
  found->second->used_at = timers_.now();
  return found->second->refused ? nullptr : found->second;
}

bool SharedSessions::OnTimer(const Id128& key) {
  const auto found = by_key_.find(key);
  if (found == by_key_.end()) {
    return false;
  }
  Reconcile(std::shared_ptr(found->second));  // The copy keeps it alive if it is removed.
  return true;
}

void SharedSessions::Expire(SharedSession& shared) {
  shared.lease.Expire();
  timers_.WakeNow(shared.key);
}

Identity* SharedSessions::FindLink(const SharedSession& shared, const Id128& waiter) {
  Identity* identity = links_.FindUp(shared.principal, timers_.now());
  if (identity == nullptr) {
    timers_.WakeWhenLinked(waiter);
  }
  return identity;
}

// Derives the next step from the session's state alone: remove it, open it, or send a keepalive.
void SharedSessions::Reconcile(const std::shared_ptr<SharedSession>& shared) {
  const BootTime now = timers_.now();
  SessionLease& lease = shared->lease;
  lease.Advance(now);
  ReportTransitions(*shared);
  if (!by_key_.contains(shared->key)) {
    return;  // This is a late response for a session that has been removed.
  }
  if (!shared->holds.empty() || !shared->local_sessions.empty()) {
    shared->used_at = now;
  }
  if (now >= shared->used_at + kSessionIdleTimeout) {
    SendClose(*shared);
    return Remove(*shared);
  }
  if (lease.state() == SessionState::kExpired || (shared->refused && now >= shared->send_after)) {
    return Remove(*shared);
  }
  const bool backs_off = shared->in_flight == 0 && now < shared->send_after;
  if (shared->in_flight == 0 && !backs_off) {
    if (Identity* identity = FindLink(*shared, shared->key)) {
      lease.state() == SessionState::kOpening ? SendOpen(shared, *identity)
                                              : SendKeepAlive(shared, *identity);
    }
  }
  timers_.WakeAt(shared->key, std::min({lease.NextWake(), shared->used_at + kSessionIdleTimeout,
                                        backs_off ? shared->send_after : kNever}));
}

void SharedSessions::ReportTransitions(SharedSession& shared) {
  for (const SessionState state : shared.lease.TakeTransitions()) {
    out_.state_changes.push_back({shared.principal, shared.name_space, shared.session_id, state});
    counters_.jeopardies += state == SessionState::kJeopardy ? 1 : 0;
    counters_.expiries += state == SessionState::kExpired ? 1 : 0;
    timers_.RetryDeferred();
  }
}

// Opening takes two requests. The first reads the policy, which limits the ttl of the second.
void SharedSessions::SendOpen(const std::shared_ptr<SharedSession>& shared, Identity& identity) {
  HF_CHECK(shared->holds.empty() && shared->local_sessions.empty(),
           "nothing depends on a session before it is open");
  engine::Request request = core::Query(core::GetNamespace{shared->name_space});
  if (const std::optional<core::Policy>& policy = shared->policy_cache.policy()) {
    ++counters_.commands_sent;
    request = core::Command{
        {},
        shared->name_space,
        core::OpenSession{.request_id = ToHex(shared->key),
                          .owner = options_.owner,
                          .ttl = std::clamp(options_.ttl, policy->ttl_min, policy->ttl_max),
                          .client = {}}};
  }
  shared->in_flight = links_.Send(
      identity, request, {},
      [this, shared](Response& response) { OnOpenResponse(shared, response); }, timers_.now());
}

void SharedSessions::OnOpenResponse(const std::shared_ptr<SharedSession>& shared,
                                    const Response& response) {
  shared->in_flight = 0;
  if (!by_key_.contains(shared->key)) {
    return;
  }
  const auto* opened = relay::OutcomeAs<core::SessionOpened>(response.reply);
  if (opened != nullptr && shared->policy_cache.policy().has_value()) {
    shared->session_id = opened->session_id;
    shared->ttl = opened->ttl;
    shared->failures = 0;
    shared->lease.Extend(response.timing, opened->remaining);
    out_.saves.emplace_back(shared->key, EncodeRecord(*shared));
  } else if (!shared->policy_cache.Update(response)) {
    shared->refused = !IsTransientError(response.reply);
    shared->send_after =
        timers_.now() +
        (shared->refused ? kRefusalBackoff : links_.DrawBackoff(shared->failures++, options_.ttl));
    if (shared->refused) {
      timers_.RetryDeferred();
    }
  }
  Reconcile(shared);
}

void SharedSessions::SendKeepAlive(const std::shared_ptr<SharedSession>& shared,
                                   Identity& identity) {
  identity.shortest_ttl = std::min(identity.shortest_ttl, shared->ttl);
  // The node holds the keepalive for a third of the ttl, or less if the session would otherwise
  // fall below three fifths of its ttl. That reserve is what bridges an outage of the service.
  const Duration spare = shared->lease.deadline() - timers_.now() - shared->ttl * 3 / 5;
  const Duration hold_for = std::exchange(shared->keepalive_is_urgent, false)
                                ? Duration{}
                                : std::clamp(spare, Duration{}, shared->ttl / 3);
  ++counters_.commands_sent;
  shared->in_flight = links_.Send(
      identity, core::Command{{}, shared->name_space, core::KeepAlive{shared->session_id}},
      hold_for,
      [this, shared](Response& response) {
        OnKeepAliveResponse(*shared, response);
        Reconcile(shared);
      },
      timers_.now());
  RefreshPolicy(shared);
}

void SharedSessions::OnKeepAliveResponse(SharedSession& shared, const Response& response) {
  shared.in_flight = 0;
  const auto* kept = relay::OutcomeAs<core::SessionKept>(response.reply);
  if (kept != nullptr && kept->alive) {
    shared.lease.Extend(response.timing, kept->remaining);
    shared.failures = 0;
    shared.revocations = std::max(shared.revocations, kept->revocations);
    // This bounds the rate of keepalives, however fast the responses come.
    shared.send_after = timers_.now() + shared.ttl / 100;
    timers_.RetryDeferred();
    hooks_.on_keepalive(shared, kept->revocations, response.revoked);
  } else if (kept != nullptr ||
             relay::OutcomeAs<core::NoSuchNamespace>(response.reply) != nullptr) {
    shared.lease.Expire();
  } else {
    shared.keepalive_is_urgent = true;
    shared.send_after = timers_.now() + links_.DrawBackoff(shared.failures++, shared.ttl);
  }
}

// The agent makes one attempt. If that fails, the session expires at the service.
void SharedSessions::SendClose(const SharedSession& shared) {
  HF_CHECK(shared.holds.empty() && shared.local_sessions.empty(),
           "a session is closed only when nothing depends on it");
  Identity* identity = links_.FindUp(shared.principal, timers_.now());
  if (identity == nullptr || IsZero(shared.session_id)) {
    return;
  }
  ++counters_.commands_sent;
  links_.Abandon(shared.in_flight);
  links_.Send(
      *identity, core::Command{{}, shared.name_space, core::CloseSession{shared.session_id}}, {},
      [](Response& /*response*/) {}, timers_.now());
}

void SharedSessions::Remove(SharedSession& shared) {
  hooks_.on_end(shared);
  HF_CHECK(shared.holds.empty() && shared.local_sessions.empty(),
           "everything that depends on a shared session ends with it");
  out_.saves.emplace_back(shared.key, "");
  timers_.Cancel(shared.key);
  by_name_.erase({shared.principal, shared.name_space});
  by_key_.erase(shared.key);
  timers_.RetryDeferred();
}

// Reads the policy again, unless that was done a moment ago or there is no link.
void SharedSessions::RefreshPolicy(const std::shared_ptr<SharedSession>& shared) {
  const BootTime now = timers_.now();
  Identity* identity =
      shared->policy_cache.NeedsRefresh(now) ? links_.FindUp(shared->principal, now) : nullptr;
  if (identity == nullptr) {
    return;
  }
  shared->policy_cache.OnRefreshSent(now);
  links_.Send(
      *identity, core::Query(core::GetNamespace{shared->name_space}), {},
      [this, shared](Response& response) {
        shared->policy_cache.OnRefreshDone(response);
        timers_.RetryDeferred();
      },
      now);
}

bool SharedSessions::MustWaitForPolicy(const std::shared_ptr<SharedSession>& shared) {
  RefreshPolicy(shared);
  const std::optional<BootTime> until = shared->policy_cache.MustWaitUntil(timers_.now());
  if (until.has_value()) {
    timers_.RetryDeferredAt(*until);
  }
  return until.has_value();
}

BootTime SharedSessions::RefreshPolicyBefore(const std::shared_ptr<SharedSession>& shared,
                                             BootTime deadline) {
  if (deadline == kNever) {
    return kNever;
  }
  if (timers_.now() < deadline - PolicyCache::kRefreshAge) {
    return deadline - PolicyCache::kRefreshAge;
  }
  RefreshPolicy(shared);
  return deadline;
}

}  // namespace holdfast::sessions
