// The limits and timeouts of an HttpServer. The defaults suit a store whose clients are SDKs: they
// send large bodies, keep pools of connections, and reconnect when one was closed.
#pragma once

#include <cstddef>
#include <limits>

#include "common/base/time.h"
#include "common/http/http_request.h"
#include "common/net/connection_limiter.h"

namespace holdfast::http {

struct ServerOptions {
  // Decides who still gets connections when the process is short of file descriptors.
  net::Priority priority = net::Priority::kLow;
  std::size_t max_connections = 4096;
  // If true, the connection that has been idle for longest is closed to make room for a new one.
  bool evict_idle = true;

  std::size_t max_head_bytes = RequestReader::kHeadMax;
  std::size_t max_body_bytes = RequestReader::kBodyMax;

  // The time that a connection may stay open between requests.
  Duration idle_timeout = Seconds(300);
  // The time for the TLS handshake, and from the first to the last byte of a request.
  Duration receive_timeout = Seconds(60);
  // What is left of that time, at most, once the server is stopping.
  Duration receive_timeout_when_stopping = Seconds(10);
  // The time in which the client must read a response, or a piece of a stream.
  Duration send_timeout = Seconds(60);
  // The time in which a new connection must authenticate, if the handler requires that.
  Duration auth_timeout = net::kAuthenticationTimeout;
  // If true, a request that began within auth_timeout may still be completed after it. A client
  // needs this if its credential is a signature of the body.
  bool auth_waits_for_body = true;
  // The quiet time after which the observer of a stream is told to send a heartbeat.
  Duration stream_idle_time = Seconds(15);
  // How often timeouts are checked. A connection may outlive its timeout by this much.
  Duration timeout_check_interval = Seconds(1);

  // Closing a socket that has unread input resets it, and the client may then lose the response.
  // So after its last response a connection lingers: it discards input until the client closes, up
  // to these limits. Unless `always_linger` is set, it does so only if input is known to be left.
  bool always_linger = false;
  Duration linger_timeout = Seconds(5);
  std::size_t max_linger_bytes = std::numeric_limits<std::size_t>::max();

  // TCP keepalive, which detects a client that vanished without closing: the quiet time before the
  // probe, and the time for its acknowledgement. A time of zero turns keepalive off.
  Duration keepalive_time{0};
  Duration keepalive_timeout{0};

  // Bounds a turn, so that a flood of events cannot delay the work at its end.
  int max_events_per_turn = 4096;
};

}  // namespace holdfast::http
