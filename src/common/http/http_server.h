// The HTTP/1.1 server of all programs: the lock server, the agent, the order service and the
// DynamoDB store. A program implements RequestHandler and calls HttpServer::Run.
//
// The server has no thread of its own, and runs in turns. A turn passes every request that is ready
// to the handler and then calls OnTurnEnd, so that the handler can finish them as one batch. A
// connection has one request in flight, which keeps the responses to pipelined requests in order.
// The handler sees HEAD as GET, and the server leaves the body of the response out.
//
// Everything here belongs to the thread that calls Run, unless its comment says otherwise.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string>

#include "common/base/file_descriptor.h"
#include "common/base/time.h"
#include "common/http/http_request.h"
#include "common/http/http_response.h"
#include "common/http/server_options.h"
#include "holdfast/result.h"

struct ssl_st;
namespace boost::asio::ssl {
class context;
}

namespace holdfast::http {

// Follows one connection, for a handler that streams or must know when a client disconnects.
class ConnectionObserver {
 public:
  virtual ~ConnectionObserver() = default;

  // The connection is closed. This is the last call, and may come from inside a method of Exchange.
  virtual void OnClosed() = 0;
  // Asked after OnRequest. If it is true, the connection reads while the request is served, and a
  // client that shuts down its sending side is taken to be gone. Any other client gets its
  // response.
  virtual bool IsLongPoll() const = 0;
  // The stream can take its next piece. This never comes from inside a method of Exchange.
  virtual void OnPieceSent() = 0;
  // The stream has sent nothing for ServerOptions::stream_idle_time.
  virtual void OnStreamIdle() = 0;
  // The response has been sent, and the connection waits for the next request.
  virtual void OnResponseSent() {}
};

// The handler's side of a connection and of its current request. The handler must call one of
// Respond, BeginStream and Drop for each request, at once or in a later turn. On a connection that
// is closed, the sending methods do nothing.
class Exchange {
 public:
  virtual ~Exchange() = default;

  // The request does not change until the handler has responded, even if the connection closes.
  virtual HttpRequest& request() = 0;
  // Whether the client has a loopback address, or the connection was adopted.
  virtual bool from_this_machine() const = 0;
  // Whether the connection was passed to HttpServer::ServeShared.
  virtual bool from_shared_listener() const = 0;
  // The TLS session, which has the client's certificate; null for plain text.
  virtual const ssl_st* tls() = 0;

  // Records that the client has proved an identity, which lifts the authentication timeout.
  virtual void MarkAuthenticated() = 0;
  // Lifts the idle, receive and send timeouts until the server stops.
  virtual void DisableTimeouts() = 0;
  // May be called once. The observer must live until its OnClosed.
  virtual void SetObserver(ConnectionObserver& observer) = 0;
  // Null if there is no observer, or the connection is closed.
  virtual ConnectionObserver* observer() const = 0;

  virtual void Respond(HttpResponse&& response) = 0;
  // Begins a response that lasts until the connection ends, with `response.body` as its first
  // piece. The connection must have an observer.
  virtual void BeginStream(HttpResponse&& response) = 0;
  // Sends the next piece, which is allowed once after each OnPieceSent. `last` ends the stream.
  virtual void SendPiece(std::string&& piece, bool last) = 0;
  // Closes the connection without a response.
  virtual void Drop() = 0;
};

// The application behind a server.
class RequestHandler {
 public:
  virtual ~RequestHandler() = default;

  // Called for each new connection, after its TLS handshake and before its first request.
  virtual void OnConnection(const std::shared_ptr<Exchange>& /*exchange*/) {}
  virtual void OnRequest(std::shared_ptr<Exchange> exchange) = 0;
  // Called after each turn. There is a turn at least every ServerOptions::timeout_check_interval.
  virtual void OnTurnEnd() {}
  // Called when the server begins to stop. Requests that wait for something must be ended now.
  virtual void OnStop() {}

  // If true, a connection is closed unless MarkAuthenticated is called for it in time.
  virtual bool requires_authentication() const { return false; }
  // Returns the response to a request that cannot be read, by default a problem. `status` is 400 if
  // it is malformed, 413 if its body is too large, and 431 if its head is.
  // `target` is empty if the request line could not be read.
  virtual HttpResponse UnreadableRequest(int status, const Error& error,
                                         std::string_view target) const;
  // Returns the response to a connection that is refused, by default a problem with the status 503.
  virtual HttpResponse TooManyConnections(const std::string& reason) const;
};

class HttpServer {
 public:
  // How long a stopping server waits for open requests, unless the caller says otherwise.
  static constexpr Duration kDefaultStopGrace = Seconds(10);

  explicit HttpServer(const ServerOptions& options = {});
  // Closes the remaining connections without telling their observers. Each Exchange must have been
  // released by the handler before, unless only a pending task or timer holds it.
  ~HttpServer();
  HttpServer(const HttpServer&) = delete;
  HttpServer& operator=(const HttpServer&) = delete;

  // Listens on HOST:PORT, where port 0 picks a free one. The next turn must be one of Run.
  Status Listen(const std::string& address);
  // The address and the port that Listen has bound. Any thread may read them afterwards.
  const std::string& address() const;
  int port() const;

  // Serves new connections over TLS with this context. Open ones keep the context that they have.
  void UseTls(std::shared_ptr<boost::asio::ssl::context> tls);

  // Serves a local connection, TCP or Unix, that was accepted elsewhere, in plain text. Returns
  // null if it is refused. Run must have begun.
  std::shared_ptr<Exchange> Adopt(FileDescriptor descriptor);

  // Serves a TCP connection of a listener that is shared with another protocol, with this server's
  // TLS and timeouts. That listener has admitted it, so it does not count against
  // `max_connections`. Thread-safe.
  void ServeShared(FileDescriptor descriptor);

  // Serves until the server has been stopped, and its connections have closed or the grace is over.
  void Run(RequestHandler& handler);
  // Runs one turn without OnTurnEnd, for tasks and timers that are needed before or after Run.
  void Turn();

  // Closes the listener and the idle connections. The others close after their current response.
  // Thread-safe. Only the first call has an effect.
  void Stop(Duration grace = kDefaultStopGrace);
  // Makes SIGTERM and SIGINT stop the server.
  void StopOnSignals();
  // Closes every connection at once, and tells the observers.
  void CloseConnections();
  // Closes the connections that have been idle for a second. The other open ones close after their
  // next response. New connections are served as before.
  void DrainConnections();
  // Returns kUnavailable once the server is stopping.
  Status CheckReady() const;

  // Runs `task` on the server's thread. Thread-safe.
  void Post(std::function<void()> task);
  // Runs `task` once, when `delay` has passed.
  void After(Duration delay, std::function<void()> task);
  // Runs `task` for each SIGHUP.
  void OnHangUp(std::function<void()> task);

  // The number of open connections.
  std::size_t connections() const;

 private:
  class Impl;
  const std::unique_ptr<Impl> impl_;
};

}  // namespace holdfast::http
