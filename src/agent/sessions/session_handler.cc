// Opens, keeps alive, closes and describes the sessions of local processes.
#include "agent/sessions/session_handler.h"

#include <algorithm>
#include <string>
#include <utility>

namespace holdfast::sessions {

SessionHandler::SessionHandler(const Dependencies& dependencies)
    : timers_(dependencies.timers),
      connections_(dependencies.connections),
      requests_(dependencies.requests),
      request_index_(dependencies.request_index),
      shared_sessions_(dependencies.shared_sessions),
      local_sessions_(dependencies.local_sessions),
      holds_(dependencies.holds),
      pass_through_(dependencies.pass_through) {}

// Returns null unless the id names a local session of this caller.
LocalSession* SessionHandler::FindSession(const RequestContext& context, const Id128& id) {
  LocalSession* session = local_sessions_.Find(id);
  return session != nullptr && context.BelongsTo(*session->shared) ? session : nullptr;
}

Disposition SessionHandler::Handle(const RequestContext& context,
                                   const core::OpenSession& command) {
  const std::optional<Id128> known = request_index_.Find(context.KeyOf(command.request_id));
  if (!known.has_value()) {
    return HandleFirstOpen(context, command);
  }
  LocalSession* session = FindSession(context, *known);
  if (session == nullptr || session->fingerprint != core::FingerprintOf(command)) {
    return requests_.Respond(context,
                             core::SessionRefused{core::SessionRefusal::kRequestIdReused, {}});
  }
  return RespondToOpen(context, *session);
}

Disposition SessionHandler::HandleFirstOpen(const RequestContext& context,
                                            const core::OpenSession& command) {
  const std::shared_ptr<SharedSession> shared =
      shared_sessions_.GetOrOpen(context.identity.principal, context.name_space);
  if (shared == nullptr) {
    return pass_through_.Forward(context);
  }
  if (!shared->IsSafe() || shared_sessions_.MustWaitForPolicy(shared)) {
    return Disposition::kDeferred;
  }
  const Duration ttl = command.ttl == Duration{} ? shared->policy().ttl_default : command.ttl;
  if (!shared->CanManageTtl(ttl)) {
    return pass_through_.Forward(context);
  }
  const std::uint32_t tenant_limit = shared->policy().sessions_per_tenant;
  const bool tenant_is_full = shared->local_sessions.size() >= tenant_limit;
  if (tenant_is_full || local_sessions_.IsFull()) {
    const std::string limit = tenant_is_full
                                  ? "sessions_per_tenant=" + std::to_string(tenant_limit)
                                  : "sessions=" + std::to_string(LocalSessions::kSessionsMax);
    return requests_.Respond(context, core::SessionRefused{core::SessionRefusal::kLimit, limit});
  }
  return RespondToOpen(context, local_sessions_.Create(shared, command, ttl));
}

Disposition SessionHandler::RespondToOpen(const RequestContext& context, LocalSession& session) {
  if (session.HasEnded()) {
    return requests_.Respond(context, core::SessionRefused{core::SessionRefusal::kEnded, {}});
  }
  const std::optional<Duration> remaining = Renew(context, session);
  if (!remaining.has_value()) {
    return Disposition::kDeferred;
  }
  return requests_.RespondLocally(context,
                                  core::SessionOpened{session.id, session.ttl, *remaining});
}

// Extends a live session and returns the time that the process may be promised, or nothing if the
// request has to wait. The process applies that time to every lock of the session, so it must not
// exceed what the service has promised for any of them (rule A1).
std::optional<Duration> SessionHandler::Renew(const RequestContext& context,
                                              LocalSession& session) {
  if (!session.shared->IsSafe()) {
    return std::nullopt;
  }
  const BootTime now = timers_.now();
  Duration remaining = std::min(session.ttl, session.shared->lease.deadline() - now);
  bool all_promised = true;
  for (const auto& [resource, handle] : session.holds) {
    if (Hold& hold = holds_.Get(handle); hold.IsRenewable()) {
      all_promised = holds_.EnsurePromise(hold) && all_promised;
      remaining = holds_.LimitPromise(hold, remaining);
    }
  }
  if (!all_promised) {
    return std::nullopt;
  }
  if (!connections_.SetOwner(session.id, *context.pending.sender)) {
    // The request's own connection has closed, so the request must not extend the session.
    return session.disconnected ? Duration{} : std::min(remaining, session.expires_at - now);
  }
  local_sessions_.Extend(session);
  return remaining;
}

Disposition SessionHandler::Handle(const RequestContext& context, const core::KeepAlive& command) {
  LocalSession* session = FindSession(context, command.session_id);
  if (session == nullptr) {
    return pass_through_.ForwardRenewal(
        context, command.session_id, core::SessionKept{false, {}, core::Cause::kSessionClosed, 0});
  }
  if (session->HasEnded()) {
    return requests_.RespondLocally(
        context, core::SessionKept{false, {}, session->end_cause, session->revocations});
  }
  const std::optional<Duration> remaining = Renew(context, *session);
  if (!remaining.has_value()) {
    return Disposition::kDeferred;
  }
  return requests_.RespondLocally(context,
                                  core::SessionKept{true, *remaining, {}, session->revocations});
}

Disposition SessionHandler::Handle(const RequestContext& context,
                                   const core::CloseSession& command) {
  LocalSession* session = FindSession(context, command.session_id);
  if (session == nullptr) {
    return pass_through_.Forward(context);
  }
  local_sessions_.End(*session, core::Cause::kSessionClosed);
  const bool closed = session->end_cause == core::Cause::kSessionClosed;
  context.pending.has_effect = closed;
  if (closed && session->releasing != 0) {
    return Disposition::kDeferred;
  }
  return requests_.RespondLocally(context, core::SessionClosed{closed, session->end_cause});
}

Disposition SessionHandler::Handle(const RequestContext& context,
                                   const core::DescribeSession& query) {
  const LocalSession* session = FindSession(context, query.session_id);
  if (session == nullptr) {
    return pass_through_.Forward(context);
  }
  core::SessionView view{.alive = !session->HasEnded(),
                         .owner = session->owner,
                         .ttl = session->ttl,
                         .cause = session->end_cause};
  if (view.alive && !session->shared->IsSafe()) {
    return Disposition::kDeferred;
  }
  if (view.alive) {
    view.remaining =
        std::min(session->expires_at, session->shared->lease.deadline()) - timers_.now();
  }
  for (const auto& [resource, handle] : session->holds) {
    ++(holds_.Get(handle).IsGranted() ? view.holds : view.waits);
  }
  return requests_.Respond(context.pending.id, {.answer = core::View(std::move(view))});
}

}  // namespace holdfast::sessions
