// The HTTP server of all programs: the lock server, the agent, the order service and the
// DynamoDB store. A program implements RequestHandler and calls HttpServer::Run.
//
// The server runs in turns, and has threads of its own only for TLS handshakes. A turn passes every
// request that is ready to the handler and then calls OnTurnEnd, so that the handler can finish
// them as one batch. An HTTP/1 connection has one request in flight, which keeps pipelined
// responses in order. The handler sees HEAD as GET, and the server leaves the body of the response
// out.
//
// Everything here belongs to the thread that calls Run, unless its comment says otherwise.
#pragma once

#include <any>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "common/base/file_descriptor.h"
#include "common/base/time.h"
#include "common/http/exchange.h"
#include "common/http/http_request.h"
#include "common/http/http_response.h"
#include "common/http/server_options.h"
#include "holdfast/result.h"

namespace boost::asio::ssl {
class context;
}

namespace holdfast::http {

class Http2Stream;

// What the head of a request says about its client.
enum class CredentialCheck : std::uint8_t {
  kValid,
  kNeedsBody,  // The credential is a signature of the body.
  kInvalid,
};

// The application behind a server.
class RequestHandler {
 public:
  virtual ~RequestHandler() = default;

  // Called for each new connection, after its TLS handshake and before its first request.
  virtual void OnConnection(ClientInfo& /*client*/) {}
  // Called after the connection's exchanges have closed, and also if its handshake has failed.
  virtual void OnConnectionClosed(const ClientInfo& /*client*/) {}
  // Called with the head of each HTTP/2 request. To take it as a duplex stream, the handler gives
  // it an observer and returns true. Otherwise OnRequest follows when the request is complete.
  virtual bool TakeStream(const std::shared_ptr<Http2Stream>& /*stream*/) { return false; }
  virtual void OnRequest(std::shared_ptr<Exchange> exchange) = 0;
  // Called after each turn. There is a turn at least every ServerOptions::timeout_check_interval.
  virtual void OnTurnEnd() {}
  // Called when the server begins to stop. Requests that wait for something must be ended now.
  virtual void OnStop() {}

  // If true, a connection is closed unless MarkAuthenticated is called for it in time.
  virtual bool requires_authentication() const { return false; }
  // If authentication is required, this is called before the server waits for a body. After
  // kInvalid, OnRequest follows with HttpRequest::is_body_refused, and must respond at once. It
  // checks the credentials in any case, because they may change, and a complete request skips this
  // call.
  virtual CredentialCheck CheckCredentials(const HttpRequest& /*head*/,
                                           const ClientInfo& /*client*/) {
    return CredentialCheck::kNeedsBody;
  }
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

  explicit HttpServer(const ServerOptions& options = {},
                      const std::vector<ListenerOptions>& listeners = {{}});
  // Closes the remaining connections without telling their observers. Each Exchange must have been
  // released by the handler before, unless only a pending task or timer holds it.
  ~HttpServer();
  HttpServer(const HttpServer&) = delete;
  HttpServer& operator=(const HttpServer&) = delete;

  // Listens on HOST:PORT, where port 0 picks a free one. The next turn must be one of Run.
  Status Listen(const std::string& address, ListenerId listener = 0);
  // The address and the port that Listen has bound. Any thread may read them afterwards.
  const std::string& address(ListenerId listener = 0) const;
  int port(ListenerId listener = 0) const;

  // Serves new connections over TLS with this context. Open ones keep the context that they have.
  void UseTls(std::shared_ptr<boost::asio::ssl::context> tls);

  // Gives each connection that this server accepts to whichever has the fewest: itself or one of
  // the others, which run on their own threads and have the same listeners. The limits on
  // connections count those of all. Call it before any of them runs. Stopping this server
  // stops the others, and none may be destroyed before all have stopped.
  void ShareConnectionsWith(HttpServer& other);

  // Serves a local connection, TCP or Unix, that was accepted elsewhere, in plain text. Returns
  // false if it is refused. `context` becomes that of its ClientInfo. Run must have begun.
  bool Adopt(FileDescriptor descriptor, ListenerId listener = 0, std::any context = {});

  // Serves until the server has been stopped, and its connections have closed or the grace is over.
  void Run(RequestHandler& handler);
  // Runs one turn without OnTurnEnd, for tasks and timers that are needed before or after Run.
  void Turn();
  // Sends the output that connections have collected, which otherwise happens after OnTurnEnd. It
  // calls neither the handler nor an observer.
  void Flush();

  // Closes the listeners and the idle connections. The others close after their current response.
  // Thread-safe. Only the first call has an effect.
  void Stop(Duration grace = kDefaultStopGrace);
  // Makes SIGTERM and SIGINT stop the server.
  void StopOnSignals();
  // Closes every connection at once, and tells the observers.
  void CloseConnections();
  // Drains up to `count` connections. Those that have been idle for a second close at once, and the
  // others after their next response, or after GOAWAY. New connections are served as before.
  void DrainConnections(std::size_t count);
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
