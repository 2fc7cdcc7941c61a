// Handles the requests of a local process up to the grant of a lock: Acquire and Cancel.
//
// The service decides every grant, under the request id of the process. The agent rewrites the
// acquire so that the lock belongs to its shared session, and gives the process a handle in place
// of the lease id. Not thread-safe.
#pragma once

#include <string>

#include "agent/sessions/hold_reconciler.h"
#include "agent/sessions/hold_table.h"
#include "agent/sessions/local_sessions.h"
#include "agent/sessions/pass_through.h"
#include "agent/sessions/pending_requests.h"
#include "agent/sessions/shared_sessions.h"

namespace holdfast::sessions {

class AcquireHandler {
 public:
  // These must outlive the handler.
  struct Dependencies {
    Clock& clock;
    Timers& timers;
    Links& links;
    ConnectionTable& connections;
    PendingRequests& requests;
    RequestIndex& request_index;
    SharedSessions& shared_sessions;
    LocalSessions& local_sessions;
    HoldTable& holds;
    HoldReconciler& reconciler;
    PassThrough& pass_through;
  };

  explicit AcquireHandler(const Dependencies& dependencies);

  Disposition Handle(const RequestContext& context, const core::Acquire& command);
  Disposition Handle(const RequestContext& context, const core::Cancel& command);

 private:
  Disposition HandleFirstAttempt(const RequestContext& context, const core::Acquire& command,
                                 const LocalSession* session);
  Disposition HandleRetry(const RequestContext& context, Hold& hold);
  Disposition SendAcquire(const RequestContext& context, Hold& hold);
  void OnAcquireResponse(Hold& hold, Response& response);
  core::Granted OnGranted(Hold& hold, const core::Granted& granted, const Timing& timing);
  void OnNotGranted(Hold& hold, const core::Refused* refused);
  void ReportLockDelay(core::Refused& refused) const;
  core::Granted MakeGrant(const Hold& hold, Duration remaining);
  Disposition SendCancel(const RequestContext& context, const Hold& hold);

  Clock& clock_;
  Timers& timers_;
  Links& links_;
  ConnectionTable& connections_;
  PendingRequests& requests_;
  RequestIndex& request_index_;
  SharedSessions& shared_sessions_;
  LocalSessions& local_sessions_;
  HoldTable& holds_;
  HoldReconciler& reconciler_;
  PassThrough& pass_through_;
};

}  // namespace holdfast::sessions
