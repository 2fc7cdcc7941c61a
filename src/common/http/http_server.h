// The event loop: connections, and the requests on them, in turns. A turn takes every request that
// is ready and ends when there is none left, so that whoever handles them can finish them together.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string>

#include "common/base/time.h"
#include "common/http/http_request.h"
#include "holdfast/result.h"

struct ssl_st;
namespace boost::asio::ssl {
class context;
}

namespace holdfast::httpd {

struct HttpAnswer {
  int status = 200;
  std::string fields;  // whole lines; those about the length and the connection come by themselves
  std::string body;
  bool close = false;  // the connection ends behind it
};

// One request that waits for its answer. The next one on its connection comes only after that, so
// answers are in order. Only for the thread of the loop.
class Exchange {
 public:
  virtual ~Exchange() = default;
  virtual HttpRequest& request() = 0;
  virtual bool from_this_machine() const = 0;
  virtual const ssl_st* tls() = 0;  // null: in plain text
  // Records that the client has proved an identity, so that its connection may stay open.
  virtual void MarkAuthenticated() = 0;
  // One of them, once.
  virtual void Answer(HttpAnswer&& answer) = 0;
  virtual void Drop() = 0;  // closes the connection without a word
};

class RequestHandler {
 public:
  virtual ~RequestHandler() = default;
  virtual void OnRequest(std::shared_ptr<Exchange> exchange) = 0;
  // After all that were ready, and at least once a second.
  virtual void OnTurnEnd() = 0;
  // No new requests come. Those that wait for something must not wait any longer.
  virtual void OnStop() = 0;

  virtual std::size_t body_max() const { return RequestReader::kBodyMax; }
  // For what cannot be read: 400 if it is not HTTP, 413 if its body is longer than that.
  virtual HttpAnswer Refusal(int status) const { return {status, {}, {}}; }
  // The response for a connection that is refused because there are too many.
  virtual HttpAnswer TooManyConnections(const std::string& reason) const = 0;
  // If true, a connection is closed unless MarkAuthenticated is called for it in time.
  virtual bool requires_authentication() const = 0;
};

class HttpServer {
 public:
  HttpServer();
  ~HttpServer();
  HttpServer(const HttpServer&) = delete;
  HttpServer& operator=(const HttpServer&) = delete;

  // HOST:PORT; port 0 takes a free one. Run must follow before any Turn.
  Status Listen(const std::string& address);
  // With the port that it has.
  const std::string& address() const;

  // For connections from now on.
  void UseTls(std::shared_ptr<boost::asio::ssl::context> tls);

  // Until Stop, or SIGTERM or SIGINT if they are to be heard; then every open request is answered.
  void Run(RequestHandler& handler);
  // Before or after that, for tasks and timers: waits until any is ready, and runs all that are.
  void Turn();
  void StopOnSignals();
  void OnHangUp(std::function<void()> task);  // at each SIGHUP

  // From any thread.
  void Stop();
  void Post(std::function<void()> task);  // to the thread of the loop

  // From the thread of the loop.
  void After(Duration delay, std::function<void()> task);
  std::size_t connections() const;

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace holdfast::httpd
