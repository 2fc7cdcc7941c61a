// Keeps the service in step with the holds of local processes. It expires a hold, renews it at the
// service where keepalives are not enough, enforces hold_max, and releases it once it has ended.
//
// Each step is derived from the state of the hold alone. A broken link or a restart of the agent
// therefore needs no recovery code: the next Reconcile sends whatever is still due. Not
// thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "agent/sessions/hold_table.h"
#include "agent/sessions/links.h"
#include "agent/sessions/pending_requests.h"
#include "agent/sessions/shared_sessions.h"
#include "agent/sessions/timers.h"

namespace holdfast::sessions {

class HoldReconciler {
 public:
  // All arguments must outlive this object.
  HoldReconciler(Timers& timers, Links& links, PendingRequests& requests,
                 SharedSessions& shared_sessions, HoldTable& holds)
      : timers_(timers),
        links_(links),
        requests_(requests),
        shared_sessions_(shared_sessions),
        holds_(holds) {}

  // Takes the step that is due for a hold, and sets its timer for the next one.
  void Reconcile(Hold& hold);
  // Sends a command for a hold that has none in flight. When the response arrives, the callback
  // runs and the hold is reconciled. Ending the hold abandons the command.
  void Send(Hold& hold, Identity& identity, core::CommandBody body, Duration wait,
            std::function<void(Hold&, Response&)> on_response);
  // Applies a successful keepalive to the holds of its session. `revocations` is the session's
  // count at the service, and `revoked` lists the tokens of the leases that were broken meanwhile.
  void OnKeepAlive(const SharedSession& shared, std::uint64_t revocations,
                   const std::vector<core::Token>& revoked);
  // Asks the service how old a hold is, if hold_max applies and the agent does not know. That is
  // the case after a restart or a lost response.
  void QueryGrantTimeIfUnknown(Hold& hold);

  std::uint64_t renewals_sent() const { return renewals_sent_; }

 private:
  void SendRenewal(Hold& hold, Identity& identity);
  void OnRenewalResponse(Hold& hold, const Response& response);
  void SendRelease(Hold& hold, Identity& identity);
  void OnReleaseResponse(Hold& hold, Response& response);
  BootTime EnforceHoldMax(Hold& hold);

  Timers& timers_;
  Links& links_;
  PendingRequests& requests_;
  SharedSessions& shared_sessions_;
  HoldTable& holds_;
  std::uint64_t renewals_sent_ = 0;
};

}  // namespace holdfast::sessions
