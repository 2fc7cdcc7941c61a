// Answers leader and script queries from the agent's memory where it can, and forwards the rest.
#include "agent/sessions/query_handler.h"

#include <utility>

namespace holdfast::sessions {

QueryHandler::QueryHandler(const Dependencies& dependencies, bool caches_leaders)
    : timers_(dependencies.timers),
      links_(dependencies.links),
      subscriptions_(dependencies.subscriptions),
      requests_(dependencies.requests),
      shared_sessions_(dependencies.shared_sessions),
      pass_through_(dependencies.pass_through),
      caches_leaders_(caches_leaders) {}

Disposition QueryHandler::Handle(const RequestContext& context, const core::GetNamespace& query) {
  if (query.watches.has_value()) {
    subscriptions_.Subscribe(context.identity, query.name, timers_.now());
  }
  return pass_through_.Forward(context);
}

Disposition QueryHandler::Handle(const RequestContext& context, const core::Leader& query) {
  const std::shared_ptr<SharedSession> shared =
      caches_leaders_ ? shared_sessions_.GetOrOpen(context.identity.principal, context.name_space)
                      : nullptr;
  if (shared == nullptr || !shared->IsSafe() || !context.identity.up) {
    return pass_through_.Forward(context);
  }
  if (std::optional<engine::Reply> cached =
          subscriptions_.LookUpLeader(context.identity, query, timers_.now())) {
    ++cache_hits_;
    return requests_.Respond(context.pending.id, std::move(*cached));
  }
  const auto fill_cache = subscriptions_.PrepareCacheFill(context.identity, query);
  context.pending.forwarded_as = links_.Send(
      context.identity, context.pending.request, {},
      [this, fill_cache, id = context.pending.id](Response& response) {
        fill_cache(response);
        requests_.Respond(id, std::move(response.reply));
      },
      timers_.now());
  return Disposition::kHandled;
}

Disposition QueryHandler::Handle(const RequestContext& context, const core::FindScript& query) {
  return query.sha1.empty()
             ? requests_.Respond(context.pending.id, {.answer = core::View(core::ScriptView{})})
             : pass_through_.Forward(context);
}

}  // namespace holdfast::sessions
