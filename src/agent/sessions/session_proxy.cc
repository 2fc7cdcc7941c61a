// Connects the components of the session proxy, and routes requests, frames and timers to them.
#include "agent/sessions/session_proxy.h"

#include <algorithm>
#include <set>
#include <utility>

#include <fmt/core.h>

#include "common/base/errors.h"
#include "service/rights/rights.h"

namespace holdfast::sessions {
namespace {

// The proxy asks to be woken at least this often. A much longer gap means that it was paused.
constexpr Duration kHeartbeatInterval = Millis(250);
constexpr Duration kPauseWarningThreshold = Seconds(2);

// A server without identities ignores tokens, and sees only the agent's account. The agent must not
// lend that account's rights to the others.
Status CheckAccount(const Identity& identity, const engine::Sender& sender,
                    const engine::Request& request) {
  if (sender.is_own_account || identity.principal != auth::kAnonymous ||
      auth::AccessOf(request) != auth::Access::kAdmin) {
    return {};
  }
  auth::Caller caller = identity.rights;
  caller.is_other_account = true;
  return auth::NotAdministratorError(caller);
}

// Calls the first handler that takes this request. If none does, the program does not compile.
template <typename Body, typename First, typename... Rest>
Disposition HandleBy(const RequestContext& context, const Body& body, First& first, Rest&... rest) {
  if constexpr (requires { first.Handle(context, body); }) {
    return first.Handle(context, body);
  } else {
    return HandleBy(context, body, rest...);
  }
}

template <typename Body>
concept NamesLease = Body::kFacts.caller_holds == core::Held::kLease;

}  // namespace

SessionProxy::SessionProxy(Options options, Clock& clock, SavedState saved)
    : options_(std::move(options)),
      clock_(clock),
      timers_(clock.Now()),
      links_({options_.endpoints, options_.level, options_.has_tls, options_.has_credential,
              options_.session_ttl, options_.seed},
             {.on_change = std::bind_front(&SessionProxy::OnLinkChange, this),
              .on_events = std::bind_front(&Subscriptions::OnEvents, &subscriptions_)},
             out_),
      subscriptions_(links_, out_),
      requests_(
          timers_, connections_, out_,
          {.handle = std::bind_front(&SessionProxy::HandleRequest, this),
           .on_command_done = std::bind_front(&Subscriptions::InvalidateLeaders, &subscriptions_)}),
      pass_through_(timers_, links_, connections_, requests_, out_),
      shared_sessions_({options_.owner, options_.session_ttl, options_.grace},
                       {.on_keepalive = std::bind_front(&HoldReconciler::OnKeepAlive, &reconciler_),
                        .on_end = std::bind_front(&SessionProxy::OnSharedSessionEnd, this)},
                       clock_, timers_, links_, out_),
      local_sessions_({clock_, timers_, connections_, request_index_, shared_sessions_, out_},
                      [this](const Id128& handle, core::Cause cause) {
                        holds_.End(holds_.Get(handle), cause);
                      }),
      holds_(
          {clock_, timers_, links_, connections_, requests_, request_index_, local_sessions_, out_},
          options_.grace),
      reconciler_(timers_, links_, requests_, shared_sessions_, holds_),
      releaser_(timers_, connections_, holds_, local_sessions_, pass_through_),
      acquire_handler_({clock_, timers_, links_, connections_, requests_, request_index_,
                        shared_sessions_, local_sessions_, holds_, reconciler_, pass_through_}),
      lease_handler_(
          {timers_, connections_, requests_, shared_sessions_, holds_, reconciler_, pass_through_}),
      session_handler_({timers_, connections_, requests_, request_index_, shared_sessions_,
                        local_sessions_, holds_, pass_through_}),
      query_handler_({timers_, links_, subscriptions_, requests_, shared_sessions_, pass_through_},
                     options_.caches_leaders) {
  links_.Use("", timers_.now());
  pass_through_.Restore(std::move(saved.pass_through_leases));
  shared_sessions_.Restore(std::move(saved.shared_sessions));
  local_sessions_.Restore(std::move(saved.local_sessions));
  holds_.Restore(std::move(saved.holds));
}

// Runs before every input, so that no input sees a lease whose time is already over.
void SessionProxy::UpdateTime() {
  if (const Duration gap = timers_.AdvanceTo(clock_.Now()); gap > 2 * kHeartbeatInterval) {
    links_.OnAgentPaused(timers_.now());
    connections_.OnAgentPaused(gap, timers_.now());
    if (gap > kPauseWarningThreshold) {
      out_.warnings.push_back(
          fmt::format("the agent was paused, or its clock jumped, for {} ms", ToMillis(gap)));
    }
  }
  FireTimers();
}

void SessionProxy::FireTimers() {
  while (const std::optional<Id128> id = timers_.PopDue()) {
    if (Hold* hold = holds_.Find(*id)) {
      reconciler_.Reconcile(*hold);
    } else if (!local_sessions_.OnTimer(*id) && !shared_sessions_.OnTimer(*id)) {
      pass_through_.OnTimer(*id);
    }
  }
}

void SessionProxy::OnLinkChange(Identity& identity) {
  timers_.RetryDeferred();
  subscriptions_.OnLinkChange(identity);
  if (identity.up) {
    timers_.OnLinkUp();
  }
}

// Holds with a separate lease are not released. They expire at the service.
void SessionProxy::OnSharedSessionEnd(const SharedSession& shared) {
  // Both loops iterate over a copy, because each element removes itself.
  for (const Id128& id : std::set(shared.local_sessions)) {
    local_sessions_.End(local_sessions_.Get(id), core::Cause::kSessionExpired);
  }
  for (const Id128& handle : std::set(shared.holds)) {
    holds_.Finish(holds_.Get(handle), core::Cause::kSessionExpired);
  }
}

void SessionProxy::OnConnectionClosed(ConnectionId connection) {
  UpdateTime();
  releaser_.OnConnectionClosed(connection);
}

void SessionProxy::Submit(engine::FrontId front, engine::Proposal&& proposal) {
  UpdateTime();
  requests_.Submit(front, std::move(proposal));
}

// Finds the identity that the request runs under, and dispatches the request once that is known.
Disposition SessionProxy::HandleRequest(PendingRequest& pending) {
  const BootTime now = timers_.now();
  const engine::Sender& sender = *pending.sender;
  const auto fail = [&](Error error) {
    return requests_.Respond(pending.id, {.answer = std::move(error)});
  };
  if (sender.authorization.empty() && options_.has_credential && !sender.on_socket) {
    return fail(UnauthenticatedError(
        "the agent's own identity is available only over its Unix socket: send a token"));
  }
  Identity* identity = links_.Use(sender.authorization, now);
  if (identity == nullptr) {
    return fail(OverloadedError(
        fmt::format("the agent has reached its limit of {} identities", Links::kIdentitiesMax)));
  }
  if (identity->IsRejected()) {
    // Once a new attempt to connect is due, the request waits for its result.
    return now < identity->dial_time ? fail(*identity->error) : Disposition::kDeferred;
  }
  if (const Status allowed = CheckAccount(*identity, sender, pending.request); !allowed.ok()) {
    return fail(allowed.error());
  }
  const std::string* scope =
      std::visit([](const auto& any) { return core::ScopeOf(any); }, pending.request);
  const std::string name_space = scope != nullptr ? *scope : std::string();
  if (!identity->principal.empty() &&
      Dispatch({pending, *identity, name_space}) == Disposition::kHandled) {
    return Disposition::kHandled;
  }
  // An outage of this length is not a failover, so the caller should learn the reason at once.
  const bool is_long_outage =
      identity->error.has_value() && now >= identity->down_since + PendingRequests::kDeferTimeout;
  return is_long_outage ? fail(*identity->error) : Disposition::kDeferred;
}

template <typename Body>
Disposition SessionProxy::CallHandler(const RequestContext& context,
                                      [[maybe_unused]] const Body& body) {
  if constexpr (Body::kFacts.at_agent == core::AtAgent::kHandle) {
    return HandleBy(context, body, acquire_handler_, lease_handler_, session_handler_,
                    query_handler_);
  } else if constexpr (NamesLease<Body>) {
    return lease_handler_.Forward(context, body);
  } else {
    return pass_through_.Forward(context);
  }
}

Disposition SessionProxy::Dispatch(const RequestContext& context) {
  const engine::Request& request = context.pending.request;
  // A request that the identity has no right to goes to the service unchanged, so that it is denied
  // and audited there like the request of any other client.
  if (!auth::Authorize(context.identity.rights, auth::Access::kUser, request).ok()) {
    return pass_through_.Forward(context);
  }
  const auto call_handler = [&](const auto& body) { return CallHandler(context, body); };
  const auto* command = std::get_if<core::Command>(&request);
  return command != nullptr ? std::visit(call_handler, command->body)
                            : std::visit(call_handler, std::get<core::Query>(request));
}

void SessionProxy::Abandon(engine::FrontId front, std::uint64_t tag) {
  UpdateTime();
  PendingRequest* pending = requests_.FindByTag(front, tag);
  if (pending == nullptr) {
    return;
  }
  links_.Abandon(pending->forwarded_as);
  if (Hold* hold = holds_.Find(pending->hold);
      hold != nullptr && hold->waiting_request == pending->id) {
    hold->waiting_request = 0;
    holds_.Detach(*hold);
  }
  requests_.Remove(*pending);
}

void SessionProxy::Subscribe(const std::string& authorization, const std::string& name_space) {
  UpdateTime();
  if (Identity* identity = links_.Use(authorization, timers_.now())) {
    subscriptions_.Subscribe(*identity, name_space, timers_.now());
  }
}

void SessionProxy::OnFrame(LinkId link, std::string_view frame) {
  UpdateTime();
  links_.OnFrame(link, frame, timers_.now());
}

void SessionProxy::OnLinkBroken(LinkId link, const Error& why) {
  UpdateTime();
  links_.OnBroken(link, why, timers_.now());
}

void SessionProxy::SetRoutes(Routes routes) {
  UpdateTime();
  links_.SetRoutes(std::move(routes), timers_.now());
}

Output SessionProxy::Advance() {
  UpdateTime();
  links_.Advance(timers_.now());
  FireTimers();
  requests_.FailOverdue([this](const PendingRequest& pending) {
    const Identity* identity = links_.Use(pending.sender->authorization, timers_.now());
    return identity != nullptr && identity->error.has_value()
               ? *identity->error
               : UnavailableError(
                     "the agent's session with the service is not confirmed; retry later");
  });
  while (timers_.TakeRetry()) {
    requests_.RetryDeferred();
    FireTimers();
  }
  subscriptions_.Advance(timers_.now());
  links_.Flush();
  return std::exchange(out_, {});
}

BootTime SessionProxy::NextWake() const {
  return std::min({timers_.now() + kHeartbeatInterval, timers_.NextWake(), links_.NextWake(),
                   requests_.NextWake()});
}

Stats SessionProxy::GetStats() const {
  Stats stats;
  stats.processes = connections_.size();
  stats.links = links_.CountUp();
  stats.reaches_service = stats.links > 0 || (!options_.has_credential && links_.RequiresToken());
  for (const auto& [key, shared] : shared_sessions_.all()) {
    stats.safe += shared->IsSafe() ? 1 : 0;
    stats.in_jeopardy += shared->lease.state() == SessionState::kJeopardy ? 1 : 0;
    stats.local_sessions += shared->local_sessions.size();
    stats.holds += shared->holds.size();
  }
  stats.jeopardies = shared_sessions_.counters().jeopardies;
  stats.expiries = shared_sessions_.counters().expiries;
  stats.log_entries_saved = requests_.local_responses();
  stats.log_entries_spent = shared_sessions_.counters().commands_sent + reconciler_.renewals_sent();
  stats.released_on_close = releaser_.released();
  stats.cached_reads = query_handler_.cache_hits();
  return stats;
}

}  // namespace holdfast::sessions
