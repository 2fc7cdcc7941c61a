// Closes RESP connections that do not authenticate, stop in the middle of a command, or do not read
// their replies. An idle connection is never closed. For the thread of the front.
#pragma once

#include <unordered_set>

#include "common/base/clock.h"
#include "common/base/time.h"
#include "common/net/connection_limiter.h"
#include "service/front/resp/poller.h"

namespace holdfast::resp {

class RespConnection;

struct RespTimeouts {
  // The time to authenticate, where identities are required.
  Duration authentication = net::kAuthenticationTimeout;
  // The time to finish a command, and to read the replies that did not fit into the socket.
  Duration request = net::kSlowClientTimeout;
};

// Only connections that wait for their client are checked, so idle ones cost nothing.
class TimeoutMonitor {
 public:
  // The references must outlive the monitor.
  TimeoutMonitor(const RespTimeouts& timeouts, Clock& clock, Poller& poller,
                 const net::ConnectionLimiter& limiter)
      : timeouts_(timeouts), clock_(clock), poller_(poller), limiter_(limiter) {}

  // Checks the connection regularly, until it no longer waits for its client.
  void Watch(RespConnection& connection);
  // Must be called before a connection is destroyed.
  void Forget(RespConnection& connection) { watched_.erase(&connection); }

 private:
  void OnTimer(bool ok);
  // Returns whether the connection must be checked again.
  bool Check(RespConnection& connection, BootTime now) const;

  const RespTimeouts timeouts_;
  Clock& clock_;
  Poller& poller_;
  const net::ConnectionLimiter& limiter_;
  std::unordered_set<RespConnection*> watched_;
  bool timer_is_set_ = false;
  rpc::Event<TimeoutMonitor> timer_{*this, &TimeoutMonitor::OnTimer};
};

}  // namespace holdfast::resp
