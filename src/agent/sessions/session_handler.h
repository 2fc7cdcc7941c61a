// Handles the session requests of a local process: OpenSession, KeepAlive, CloseSession and
// DescribeSession. The agent answers them itself, so they never reach the log. Requests about a
// session that the agent does not manage are forwarded. Not thread-safe.
#pragma once

#include <optional>

#include "agent/sessions/hold_table.h"
#include "agent/sessions/local_sessions.h"
#include "agent/sessions/pass_through.h"
#include "agent/sessions/pending_requests.h"
#include "agent/sessions/shared_sessions.h"

namespace holdfast::sessions {

class SessionHandler {
 public:
  // These must outlive the handler.
  struct Dependencies {
    Timers& timers;
    ConnectionTable& connections;
    PendingRequests& requests;
    RequestIndex& request_index;
    SharedSessions& shared_sessions;
    LocalSessions& local_sessions;
    HoldTable& holds;
    PassThrough& pass_through;
  };

  explicit SessionHandler(const Dependencies& dependencies);

  Disposition Handle(const RequestContext& context, const core::OpenSession& command);
  Disposition Handle(const RequestContext& context, const core::KeepAlive& command);
  // The response waits until the service has released the session's locks, so that they are free
  // by the time the process learns of the close.
  Disposition Handle(const RequestContext& context, const core::CloseSession& command);
  Disposition Handle(const RequestContext& context, const core::DescribeSession& query);

 private:
  LocalSession* FindSession(const RequestContext& context, const Id128& id);
  Disposition HandleFirstOpen(const RequestContext& context, const core::OpenSession& command);
  Disposition RespondToOpen(const RequestContext& context, LocalSession& session);
  std::optional<Duration> Renew(const RequestContext& context, LocalSession& session);

  Timers& timers_;
  ConnectionTable& connections_;
  PendingRequests& requests_;
  RequestIndex& request_index_;
  SharedSessions& shared_sessions_;
  LocalSessions& local_sessions_;
  HoldTable& holds_;
  PassThrough& pass_through_;
};

}  // namespace holdfast::sessions
