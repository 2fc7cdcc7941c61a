// Handles the requests of a local process about a lock that it has been granted. The agent answers
// a renewal from memory. All others go to the service, with the real lease id in place of the
// handle that the process has. Not thread-safe.
#pragma once

#include <string>
#include <utility>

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

  // This takes every other command that names a lease.
  template <typename Body>
  Disposition Forward(const RequestContext& context, Body command) {
    const Hold* hold = FindGranted(context, command.lease_id, command.resource);
    if (hold != nullptr && hold->HasEnded()) {
      typename Body::Report report;
      report.cause = hold->end_cause;
      return holds_.CanReportEnd(*hold) ? requests_.Respond(context, std::move(report))
                                        : Disposition::kDeferred;
    }
    if (hold != nullptr) {
      command.lease_id = hold->lease_id;
    }
    return pass_through_.ForwardAs(context,
                                   core::Command{{}, context.name_space, std::move(command)});
  }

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
