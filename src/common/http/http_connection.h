// One connection of an HttpServer. It reads a request, passes it to the handler, sends the response
// and starts over. This header is internal to the server.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <unordered_set>

#include "common/base/time.h"
#include "common/http/http_server.h"
#include "common/net/acceptor.h"
#include "common/net/connection_limiter.h"

namespace holdfast::http {

class Connection;

// The part of a server that its connections use.
struct ServerState {
  const ServerOptions options;
  const net::ConnectionLimiter limiter;
  RequestHandler* handler = nullptr;
  // The open connections. Each inserts and removes itself.
  std::unordered_set<std::shared_ptr<Connection>> connections = {};
  // How many of them came from a shared listener.
  std::size_t shared_connections = 0;
  // The value of the Date field, which is refreshed at each check of the timeouts.
  std::string date = {};
  // Empty until the server begins to stop.
  std::optional<BootTime> stopping_since = {};
};

class Connection : public Exchange {
 public:
  virtual void Start() = 0;
  // Idempotent. The caller must hold a shared_ptr to the connection.
  virtual void Close() = 0;
  virtual void CloseAfterNextResponse() = 0;
  // Closes the connection if it has exceeded a timeout, and reports a quiet stream.
  virtual void CheckTimeouts(BootTime now) = 0;
  // Since when the connection has been without a request; empty if it has one, or a part of one.
  virtual std::optional<BootTime> idle_since() const = 0;
};

// What the methods of Exchange with the same names return.
struct Origin {
  bool from_this_machine = false;
  bool from_shared_listener = false;
};

// `tls_context` is null for plain text.
std::shared_ptr<Connection> MakeConnection(ServerState& server, net::TcpSocket&& socket,
                                           Origin origin, boost::asio::ssl::context* tls_context);

}  // namespace holdfast::http
