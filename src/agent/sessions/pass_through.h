// Forwards the requests that the agent does not handle itself: reads, the keys of Redis clients,
// ids that the agent does not know, and leases and sessions whose ttl is too long for the shared
// session to cover.
//
// The class tracks those leases and sessions only so that it can end them when their process dies.
// Not thread-safe.
#pragma once

#include <deque>
#include <map>
#include <set>
#include <string>

#include "agent/sessions/connection_table.h"
#include "agent/sessions/links.h"
#include "agent/sessions/pending_requests.h"
#include "agent/sessions/request_index.h"
#include "agent/sessions/state.h"
#include "agent/sessions/timers.h"

namespace holdfast::sessions {

class PassThrough {
 public:
  // All arguments must outlive this object.
  PassThrough(Timers& timers, Links& links, ConnectionTable& connections, PendingRequests& requests,
              Output& out)
      : timers_(timers), links_(links), connections_(connections), requests_(requests), out_(out) {}

  // Takes over the leases that were saved before a restart, and gives each a full ttl.
  void Restore(std::map<Id128, PassThroughLease> saved);

  // Sends the request to the service and relays the response. It is deferred while the link is
  // down.
  Disposition Forward(const RequestContext& context) {
    return ForwardAs(context, context.pending.request);
  }
  // The same, but sends `request` in place of what the process sent.
  Disposition ForwardAs(const RequestContext& context, const engine::Request& request);
  // Forwards an acquire and remembers its request id. Its retries must be forwarded too, even if
  // the agent could handle them by then, or one request would have two effects.
  Disposition ForwardAcquire(const RequestContext& context, const core::Acquire& command);
  bool WasForwarded(const RequestKey& key) const { return forwarded_acquires_.contains(key); }
  // Forwards a renewal or keepalive of the lease or session `id`. If the agent has already released
  // that, the process gets `if_released` instead.
  Disposition ForwardRenewal(const RequestContext& context, const Id128& id,
                             core::Outcome if_released);

  // Returns a tracked lease or session, or null.
  PassThroughLease* Find(const Id128& id);
  // Releases the lease with this id if its process has disconnected and its linger is over, and
  // forgets it once it has expired. Returns false if there is no such lease.
  bool OnTimer(const Id128& id);

 private:
  void TrackResponse(const PendingRequest& pending, engine::Reply& reply);
  void Track(const PendingRequest& pending, const Id128& id, const std::string& resource,
             Duration ttl);
  void Forget(const Id128& id);
  void ReleaseOrForget(const Id128& id, PassThroughLease& lease);

  Timers& timers_;
  Links& links_;
  ConnectionTable& connections_;
  PendingRequests& requests_;
  Output& out_;

  std::map<Id128, PassThroughLease> leases_;
  std::set<RequestKey> forwarded_acquires_;
  std::deque<std::set<RequestKey>::iterator> forwarded_order_;  // The oldest comes first.
};

}  // namespace holdfast::sessions
