// A request and its response, as the handler of an HttpServer sees them in any version of HTTP.
#pragma once

#include <any>
#include <string>

#include "common/http/http_request.h"
#include "common/http/http_response.h"
#include "common/http/server_options.h"
#include "holdfast/result.h"

struct ssl_st;

namespace holdfast::http {

// What all requests of one connection have in common.
struct ClientInfo {
  ListenerId listener = 0;
  // The client's IP address, without a port. It is empty for a Unix socket.
  std::string address = {};
  // The port to which the client has connected. It is 0 for a Unix socket.
  int server_port = 0;
  // Whether root or this program's own account has opened the connection (net::IsOwnAccount).
  bool is_own_account = false;
  bool is_adopted = false;
  // The TLS session, which has the client's certificate. It is null for plain text, and once the
  // connection is closed.
  const ssl_st* tls = nullptr;
  // The handler's own data about the connection.
  std::any context = {};
};

// Follows an exchange, for a handler that streams or must know when its client has gone.
class ExchangeObserver {
 public:
  virtual ~ExchangeObserver() = default;

  // The exchange is closed. This is the last call. With HTTP/1, it may come from inside a method of
  // Exchange. No other call ever does.
  virtual void OnClosed() = 0;
  // Asked after OnRequest. If it is true, an HTTP/1 connection reads while the request is served,
  // and a client that shuts down its sending side is taken to be gone. Any other client gets its
  // response.
  virtual bool IsLongPoll() const { return true; }
  // The stream can take its next piece.
  virtual void OnPieceSent() {}
  // The stream has sent nothing for ServerOptions::stream_idle_time.
  virtual void OnStreamIdle() {}
  // The response has been sent, and the exchange waits for its next request.
  virtual void OnResponseSent() {}

  // Only a duplex stream (http2_stream.h) has these events. The first reports new input or its end.
  virtual void OnInput() {}
  virtual void OnDeadline() {}
};

// An exchange is either an HTTP/1 connection, which carries one request after another, or an HTTP/2
// stream, which closes after its only one. The handler must call one of Respond, BeginStream and
// Drop for each request, at once or in a later turn. Once it is closed, these do nothing.
class Exchange {
 public:
  virtual ~Exchange() = default;

  // The request does not change until the handler has responded, even if the exchange closes.
  virtual HttpRequest& request() = 0;
  // The result lives as long as the exchange.
  virtual const ClientInfo& client() const = 0;

  // Records that the client has proved an identity, which lifts the authentication timeout.
  virtual void MarkAuthenticated() = 0;
  // Records a health check, which lifts that timeout too, so that a load balancer can keep its
  // connection. The connection stays evictable, and its memory counts as unauthenticated.
  virtual void MarkHealthCheck() = 0;
  // Lifts the idle, receive and send timeouts of the connection until the server stops.
  virtual void DisableTimeouts() = 0;
  // Fails with kOverloaded if the request uses a connection or a stream that is reserved for short
  // requests. The handler must then refuse it, and the connection may close after that response.
  virtual Status AdmitLongRequest() = 0;
  // May be called once. The observer must live until its OnClosed.
  virtual void SetObserver(ExchangeObserver& observer) = 0;
  // Null if there is no observer, or the exchange is closed.
  virtual ExchangeObserver* observer() const = 0;

  virtual void Respond(HttpResponse&& response) = 0;
  // Begins a response that lasts until the exchange closes, with `response.body` as its first
  // piece. The exchange must have an observer.
  virtual void BeginStream(HttpResponse&& response) = 0;
  // Sends the next piece, which is allowed once after each OnPieceSent. `last` ends the stream.
  virtual void SendPiece(std::string&& piece, bool last) = 0;
  // Closes the exchange without a response.
  virtual void Drop() = 0;
};

}  // namespace holdfast::http
