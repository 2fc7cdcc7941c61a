// The limits and timeouts of an HttpServer. The defaults suit a store whose clients are SDKs: they
// send large bodies, keep pools of connections, and reconnect when one was closed.
#pragma once

#include <cstddef>
#include <limits>

#include "common/base/time.h"
#include "common/http/http_request.h"
#include "common/net/connection_limiter.h"

namespace holdfast::http {

// The position of a listener in the list that its server was created with.
using ListenerId = std::size_t;

struct ListenerOptions {
  // Names the listener in logs and metrics.
  const char* name = "http";
  // Decides who still gets connections when the process is short of file descriptors.
  net::Priority priority = net::Priority::kLow;
  std::size_t max_connections = 4096;
  // If true, the connection that has been idle for longest is closed to make room for a new one.
  bool evict_idle = true;
  // If true, the last connections below the limit, or below that on descriptors, are a reserve for
  // probes and renewals (net::LimitWithoutReserve). Each of those closes after one short request.
  bool keeps_reserve = false;
  // If true, clients may speak HTTP/2, and have ServerOptions::auth_timeout to show their version.
  bool serves_http2 = false;
  // If true, it listens as net::ListenOnAll does, and otherwise as net::Listen.
  bool uses_all_addresses = false;
  // The memory that all connections may have together until they have authenticated.
  std::size_t max_unauthenticated_bytes = net::kUnauthenticatedBytesMax;
};

struct ServerOptions {
  std::size_t max_head_bytes = RequestReader::kHeadMax;
  std::size_t max_body_bytes = RequestReader::kBodyMax;
  // The number of requests that may be open on one HTTP/2 connection.
  std::size_t max_streams = 1000;

  // The time that a connection may stay open between requests.
  Duration idle_timeout = net::kHttpIdleTimeout;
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
  // How late a timeout may be noticed. With thousands of connections, it grows to a second.
  Duration timeout_check_interval = Seconds(1);

  // Closing a socket that has unread input resets it, and the client may then lose the response.
  // So after its last response a connection lingers: it discards input until the client closes, up
  // to these limits. Unless `always_linger` is set, it does so only if input is known to be left.
  bool always_linger = false;
  Duration linger_timeout = Seconds(5);
  std::size_t max_linger_bytes = std::numeric_limits<std::size_t>::max();

  // TCP probes and HTTP/2 pings detect a client that vanished without closing. These are the quiet
  // time before a probe, and the time for its acknowledgement. A time of zero turns both off.
  Duration keepalive_time{0};
  Duration keepalive_timeout{0};

  // Bounds a turn, so that a flood of events cannot delay the work at its end.
  int max_events_per_turn = 4096;
  // Makes responses of HTTP/1 wait for HttpServer::Flush, as those of HTTP/2 always do. The handler
  // must then flush before it blocks. Building many responses and then sending them is a tenth
  // faster than alternating, presumably because each half stays in the processor's cache.
  bool collects_responses = false;
};

}  // namespace holdfast::http
