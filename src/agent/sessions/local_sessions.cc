// Creates, extends and ends the sessions of local processes.
#include "agent/sessions/local_sessions.h"

#include <utility>

#include "common/base/check.h"

namespace holdfast::sessions {

LocalSessions::LocalSessions(const Dependencies& dependencies, EndHold end_hold)
    : clock_(dependencies.clock),
      timers_(dependencies.timers),
      connections_(dependencies.connections),
      request_index_(dependencies.request_index),
      shared_sessions_(dependencies.shared_sessions),
      out_(dependencies.out),
      end_hold_(std::move(end_hold)) {}

// The file has no times. Every promise from before the restart ends within one ttl from now, so a
// full ttl ensures that nothing is released early.
void LocalSessions::Restore(std::map<Id128, LocalSession> saved) {
  HF_CHECK(sessions_.empty(), "local sessions are restored before the first request");
  sessions_ = std::move(saved);
  for (auto& [id, session] : sessions_) {
    session.expires_at = timers_.now() + session.ttl;
    session.shared->local_sessions.insert(id);
    request_index_.Add(MakeRequestKey(*session.shared, session.request_id), id);
    timers_.WakeNow(id);
  }
}

LocalSession& LocalSessions::Create(const std::shared_ptr<SharedSession>& shared,
                                    const core::OpenSession& command, Duration ttl) {
  HF_CHECK(!IsFull(), "the caller refuses a session for which there is no room");
  HF_CHECK(shared->IsSafe(), "a local session starts on a safe shared session");
  const Id128 id = clock_.NewId();
  LocalSession& session = sessions_[id];
  session.id = id;
  session.shared = shared;
  session.request_id = command.request_id;
  session.fingerprint = core::FingerprintOf(command);
  session.owner = command.owner;
  session.ttl = ttl;
  shared->local_sessions.insert(id);
  request_index_.Add(MakeRequestKey(*shared, command.request_id), id);
  out_.saves.emplace_back(id, EncodeRecord(session));
  Extend(session);
  return session;
}

LocalSession* LocalSessions::Find(const Id128& id) {
  const auto found = sessions_.find(id);
  return found != sessions_.end() ? &found->second : nullptr;
}

LocalSession& LocalSessions::Get(const Id128& id) {
  LocalSession* session = Find(id);
  HF_CHECK(session != nullptr, "a local session is kept for as long as something depends on it");
  return *session;
}

void LocalSessions::Extend(LocalSession& session) {
  HF_CHECK(!session.HasEnded(), "a local session that has ended stays ended");
  session.expires_at = timers_.now() + session.ttl;
  session.disconnected = false;
  ExpireOrSetTimer(session);
}

void LocalSessions::RecordRevocation(LocalSession& session) {
  ++session.revocations;
  out_.saves.emplace_back(session.id, EncodeRecord(session));
}

bool LocalSessions::OnTimer(const Id128& id) {
  LocalSession* session = Find(id);
  if (session != nullptr) {
    ExpireOrSetTimer(*session);
  }
  return session != nullptr;
}

void LocalSessions::ExpireOrSetTimer(LocalSession& session) {
  if (timers_.now() >= session.expires_at) {
    return End(session,
               session.disconnected ? core::Cause::kSessionClosed : core::Cause::kSessionExpired);
  }
  // If it expires, the lock-delay of its holds comes from the policy, which must be fresh by then.
  timers_.WakeAt(session.id,
                 shared_sessions_.RefreshPolicyBefore(session.shared, session.expires_at));
}

void LocalSessions::End(LocalSession& session, core::Cause cause) {
  HF_CHECK(cause != core::Cause::kNone, "a local session ends with a cause");
  if (session.HasEnded()) {
    return;
  }
  session.end_cause = cause;
  // This iterates over a copy, because each hold removes itself.
  for (const auto& [resource, handle] : std::set(session.holds)) {
    end_hold_(handle, cause);
  }
  HF_CHECK(session.holds.empty(), "the holds of a local session end with it");
  session.shared->local_sessions.erase(session.id);
  connections_.ClearOwner(session.id);
  timers_.Cancel(session.id);
  out_.saves.emplace_back(session.id, "");
  request_index_.MarkFinished(session.id, [this](const Id128& id) { Evict(id); });
}

void LocalSessions::Evict(const Id128& id) {
  const LocalSession& session = Get(id);
  HF_CHECK(session.HasEnded(), "only an ended local session is evicted");
  request_index_.Remove(MakeRequestKey(*session.shared, session.request_id), id);
  sessions_.erase(id);
}

}  // namespace holdfast::sessions
