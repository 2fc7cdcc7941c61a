// The sessions of processes, which exist only here.
#include <algorithm>

#include "agent/sessions/session_proxy.h"

namespace holdfast::sidecar {

LocalSession* Sidecar::FindSession(const Asker& asker, const Id128& id) {
  const auto found = sessions_.find(id);
  const bool fits = found != sessions_.end() &&
                    found->second.tenant->principal == asker.identity.principal &&
                    found->second.tenant->name_space == asker.name_space;
  return fits ? &found->second : nullptr;
}

bool Sidecar::Decide(const Asker& asker, const core::OpenSession& command) {
  const std::uint64_t fingerprint = core::FingerprintOf(command);
  const auto known =
      requests_.find({asker.identity.principal, asker.name_space, command.request_id});
  LocalSession* session = known != requests_.end() ? FindSession(asker, known->second) : nullptr;
  if (known != requests_.end() && (session == nullptr || session->fingerprint != fingerprint)) {
    return Answer(asker, core::SessionRefused{core::SessionRefusal::kRequestIdReused, {}});
  }
  if (session == nullptr) {
    const std::shared_ptr<Tenant> tenant = TenantOf(asker);
    if (tenant != nullptr && (!tenant->IsSafe() || WaitsForPolicy(tenant))) {
      return false;
    }
    const Duration ttl =
        command.ttl == Duration{} && tenant != nullptr ? tenant->policy->ttl_default : command.ttl;
    if (tenant == nullptr || !tenant->KeepsLocally(ttl)) {
      return PassOn(asker, asker.call.request);
    }
    const std::uint32_t limit = tenant->policy->sessions_per_tenant;
    if (tenant->sessions.size() >= limit) {
      return Answer(asker, core::SessionRefused{core::SessionRefusal::kLimit,
                                                "sessions_per_tenant=" + std::to_string(limit)});
    }
    if (sessions_.size() >= kSessionsMax + kRememberedMax) {
      return Answer(asker, core::SessionRefused{core::SessionRefusal::kLimit,
                                                "sessions=" + std::to_string(kSessionsMax)});
    }
    const Id128 id = clock_.NewId();
    session = &sessions_[id];
    *session = {id,  tenant, command.request_id, fingerprint, command.owner,
                ttl, 0,      now_ + ttl,         false,       core::Cause::kNone,
                {},  0};
    tenant->sessions.insert(id);
    requests_[KeyOf(*tenant, command.request_id)] = id;
    out_.saves.emplace_back(id, RecordOf(*session));
    Tend(*session);
  }
  if (session->ended != core::Cause::kNone) {
    return Answer(asker, core::SessionRefused{core::SessionRefusal::kEnded, {}});
  }
  const std::optional<Duration> remaining = Prolong(asker, *session);
  return remaining.has_value() &&
         AnswerSaving(asker, core::SessionOpened{session->id, session->ttl, *remaining});
}

// What may be promised of it, and so of each of its holds that a keepalive stands for (A1).
// Nothing: not now.
std::optional<Duration> Sidecar::Prolong(const Asker& asker, LocalSession& session) {
  if (!session.tenant->IsSafe()) {
    return std::nullopt;
  }
  Duration remaining = std::min(session.ttl, session.tenant->lease.deadline() - now_);
  bool all_promised = true;
  for (const auto& [resource, handle] : session.holds) {
    Hold& hold = holds_.at(handle);
    if (hold.IsGranted() && !hold.provisional && hold.frozen == core::Cause::kNone) {
      all_promised = IsPromised(hold) && all_promised;
      remaining = LeftOf(hold, remaining);
    }
  }
  if (!all_promised) {
    return std::nullopt;
  }
  if (!processes_.Tie(session.id, *asker.call.sender)) {
    return session.let_go ? Duration{} : std::min(remaining, session.until - now_);
  }
  session.until = now_ + session.ttl;
  session.let_go = false;
  Tend(session);
  return remaining;
}

bool Sidecar::Decide(const Asker& asker, const core::KeepAlive& command) {
  LocalSession* session = FindSession(asker, command.session_id);
  if (session == nullptr) {
    return PassRenewal(asker, command.session_id,
                       core::SessionKept{false, {}, core::Cause::kSessionClosed, 0});
  }
  if (session->ended != core::Cause::kNone) {
    return AnswerSaving(asker, core::SessionKept{false, {}, session->ended, session->revocations});
  }
  const std::optional<Duration> remaining = Prolong(asker, *session);
  return remaining.has_value() &&
         AnswerSaving(asker, core::SessionKept{true, *remaining, {}, session->revocations});
}

// Answered when the service has let go of its holds, so that they are free for whoever is told.
bool Sidecar::Decide(const Asker& asker, const core::CloseSession& command) {
  LocalSession* session = FindSession(asker, command.session_id);
  if (session == nullptr) {
    return PassOn(asker, asker.call.request);
  }
  End(*session, core::Cause::kSessionClosed);
  const bool closed = session->ended == core::Cause::kSessionClosed;
  asker.call.has_effect = closed;
  return (!closed || session->leaving == 0) &&
         AnswerSaving(asker, core::SessionClosed{closed, session->ended});
}

bool Sidecar::Decide(const Asker& asker, const core::DescribeSession& query) {
  const LocalSession* session = FindSession(asker, query.session_id);
  if (session == nullptr) {
    return PassOn(asker, asker.call.request);
  }
  core::SessionView view{.alive = session->ended == core::Cause::kNone,
                         .owner = session->owner,
                         .ttl = session->ttl,
                         .cause = session->ended};
  if (view.alive && !session->tenant->IsSafe()) {
    return false;
  }
  if (view.alive) {
    view.remaining = std::min(session->until, session->tenant->lease.deadline()) - now_;
  }
  for (const auto& [resource, handle] : session->holds) {
    ++(holds_.at(handle).IsGranted() ? view.holds : view.waits);
  }
  return Answer(asker.call.id, {.answer = core::View(std::move(view))});
}

void Sidecar::Tend(LocalSession& session) {
  if (now_ < session.until) {
    // If it expires, the lock-delay of its holds comes from the policy.
    return WakeAt(session.id, RefreshPolicyBefore(session.tenant, session.until));
  }
  End(session, session.let_go ? core::Cause::kSessionClosed : core::Cause::kSessionExpired);
}

void Sidecar::End(LocalSession& session, core::Cause cause) {
  if (session.ended != core::Cause::kNone) {
    return;
  }
  session.ended = cause;
  for (const auto& [resource, handle] : std::map(session.holds)) {
    End(holds_.at(handle), cause);
  }
  session.tenant->sessions.erase(session.id);
  Remember(session.id);
}

}  // namespace holdfast::sidecar
