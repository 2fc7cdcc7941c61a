// Handles the requests of a local process about a lock that it has been granted: Renew, Release and
// Proclaim. The agent answers a renewal from memory. The other two go to the service, with the real
// lease id in place of the handle that the process has. Not thread-safe.
#pragma once

#include <string>

#include "agent/sessions/hold_reconciler.h"
#include "agent/sessions/hold_table.h"
#include "agent/sessions/pass_through.h"
#include "agent/sessions/pending_requests.h"
#include "agent/sessions/shared_sessions.h"

namespace holdfast::sessions {

class LeaseHandler {
 public:
  // These must outlive the handler.
  struct Dependencies {
    Timers& timers;
    ConnectionTable& connections;
    PendingRequests& requests;
    SharedSessions& shared_sessions;
    HoldTable& holds;
    HoldReconciler& reconciler;
    PassThrough& pass_through;
  };

  explicit LeaseHandler(const Dependencies& dependencies);

  Disposition Handle(const RequestContext& context, const core::Renew& command);
  // The response waits until the service has released the lock. If the request times out first, the
  // agent still completes the release.
  Disposition Handle(const RequestContext& context, const core::Release& command);
  Disposition Handle(const RequestContext& context, const core::Proclaim& command);

 private:
  Hold* FindGranted(const RequestContext& context, const Id128& handle,
                    const std::string& resource);

  Timers& timers_;
  ConnectionTable& connections_;
  PendingRequests& requests_;
  SharedSessions& shared_sessions_;
  HoldTable& holds_;
  HoldReconciler& reconciler_;
  PassThrough& pass_through_;
};

}  // namespace holdfast::sessions
