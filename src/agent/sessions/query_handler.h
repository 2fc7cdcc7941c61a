// Handles the three queries for which the agent does more than forward them: the start of a watch,
// the leader of an election, and the check of the right to run scripts. Not thread-safe.
#pragma once

#include <cstdint>

#include "agent/sessions/pass_through.h"
#include "agent/sessions/pending_requests.h"
#include "agent/sessions/shared_sessions.h"
#include "agent/sessions/subscriptions.h"

namespace holdfast::sessions {

class QueryHandler {
 public:
  // These must outlive the handler.
  struct Dependencies {
    Timers& timers;
    Links& links;
    Subscriptions& subscriptions;
    PendingRequests& requests;
    SharedSessions& shared_sessions;
    PassThrough& pass_through;
  };

  QueryHandler(const Dependencies& dependencies, bool caches_leaders);

  // A front sends this query when a watch starts. The agent subscribes to the namespace first.
  Disposition Handle(const RequestContext& context, const core::GetNamespace& query);
  // Answers from the cache if that is enabled, the link is up and the shared session is safe.
  Disposition Handle(const RequestContext& context, const core::Leader& query);
  // Before it runs a script, the RESP front sends this query without a digest, only to check the
  // right to use scripts. The agent has already checked the caller's rights.
  Disposition Handle(const RequestContext& context, const core::FindScript& query);

  std::uint64_t cache_hits() const { return cache_hits_; }

 private:
  Timers& timers_;
  Links& links_;
  Subscriptions& subscriptions_;
  PendingRequests& requests_;
  SharedSessions& shared_sessions_;
  PassThrough& pass_through_;
  const bool caches_leaders_;
  std::uint64_t cache_hits_ = 0;
};

}  // namespace holdfast::sessions
