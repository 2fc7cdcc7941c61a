// Closes RESP connections that do not finish their TLS handshake, do not authenticate, stop in the
// middle of a command, or do not read their replies. An idle connection is never closed. It is used
// only on the thread of its Poller.
#pragma once

#include <unordered_set>

#include "common/base/clock.h"
#include "common/base/time.h"
#include "common/net/connection_limiter.h"
#include "service/front/resp/poller.h"

namespace holdfast::resp {

class ClientStream;

struct RespTimeouts {
  // The time to finish a TLS handshake, and to authenticate where identities are required.
  Duration authentication = net::kAuthenticationTimeout;
  // The time to finish a command, and to read the replies that did not fit into the socket.
  Duration request = net::kSlowClientTimeout;
};

// Only streams that wait for their client are checked, so idle ones cost nothing.
class TimeoutMonitor {
 public:
  // The references must outlive the monitor.
  TimeoutMonitor(const RespTimeouts& timeouts, Clock& clock, Poller& poller,
                 const net::ConnectionLimiter& limiter)
      : timeouts_(timeouts), clock_(clock), poller_(poller), limiter_(limiter) {}

  // Checks the stream regularly, until it no longer waits for its client. Returns the current time.
  BootTime Watch(ClientStream& stream);
  // Must be called before a stream is destroyed.
  void Forget(ClientStream& stream) { watched_.erase(&stream); }
  const net::ConnectionLimiter& limiter() const { return limiter_; }

 private:
  void OnTimer(bool ok);
  // Returns whether the stream must be checked again.
  bool Check(ClientStream& stream, BootTime now) const;

  const RespTimeouts timeouts_;
  Clock& clock_;
  Poller& poller_;
  const net::ConnectionLimiter& limiter_;
  std::unordered_set<ClientStream*> watched_;
  bool timer_is_set_ = false;
  rpc::Event<TimeoutMonitor> timer_{*this, &TimeoutMonitor::OnTimer};
};

}  // namespace holdfast::resp
