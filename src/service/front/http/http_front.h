// The HTTP front: the verbs of holdfast.v1 as JSON, watches as server-sent events, health and
// metrics, with one thread (docs/reference/http.md). What its loop does is in
// loop.h, what a connection does in http_call.h.
#pragma once

#include <cstddef>
#include <memory>
#include <string>

#include "common/base/clock.h"
#include "common/base/file_descriptor.h"
#include "common/base/time.h"
#include "common/net/connection_limiter.h"
#include "common/tls/tls_files.h"
#include "holdfast/result.h"
#include "service/api/auth.h"
#include "service/engine/runner.h"
#include "service/front/http/http_call.h"
#include "service/front/loop.h"

namespace holdfast::observe {
class AuditLog;
}  // namespace holdfast::observe

namespace holdfast::http {

struct HttpLimits {
  std::size_t max_connections = 1000;
  std::size_t header_bytes = std::size_t{16} * 1024;
  std::size_t body_bytes = std::size_t{64} * 1024;
  Duration idle_timeout = Seconds(60);     // of a connection without a request
  Duration request_timeout = Seconds(10);  // to send a whole request, and to take a piece of answer
  // Where identities are required, the time until the first authenticated request.
  Duration auth_timeout = net::kAuthenticationTimeout;
  // A peer that is gone without a word is noticed by TCP probes.
  Duration keepalive_time = Seconds(10);
  Duration keepalive_timeout = Seconds(5);
};

struct HttpFrontOptions {
  std::string listen;  // HOST:PORT; port 0 takes a free one. Empty: see Adopt and ServeShared
  // An empty certificate means no TLS, an empty CA no client certificates.
  tls::TlsFiles tls;
  front::LoopOptions loop;
  HttpCallOptions calls;
  HttpLimits limits;
};

// Thread-safe.
class HttpFront {
 public:
  // `audit` may be null. All must outlive the front. kUnavailable when it cannot listen,
  // kInvalidArgument for bad TLS files.
  static Result<std::unique_ptr<HttpFront>> Start(engine::Runner& runner, Clock& clock,
                                                  const api::Authenticator& authenticator,
                                                  observe::AuditLog* audit,
                                                  const HttpFrontOptions& options);
  ~HttpFront();
  HttpFront(const HttpFront&) = delete;
  HttpFront& operator=(const HttpFront&) = delete;

  // Reads the TLS files again, for connections from now on. After an error it goes on as before.
  Status ReloadTls();

  // Ends the streams and the waiting requests, and closes each open connection after its response.
  // New connections are still served.
  void Drain();

  // Of an agent, before Stop.
  void Adopt(const front::AcceptedConnection& arrival);
  // Serves a connection of the server's main address.
  void ServeShared(FileDescriptor connection);

  int port() const;
  observe::FrontCounters counters() const;
  const observe::RequestMeter& meter() const;  // lives as long as the front

  // Takes no new connections and requests, answers those that wait that the server stops, and after
  // `grace` cuts off what is left. Returns when no connection is open. Idempotent; not from two
  // threads at once.
  void Stop(Duration grace);

 private:
  class Impl;
  explicit HttpFront(std::unique_ptr<Impl> impl);
  const std::unique_ptr<Impl> impl_;
};

}  // namespace holdfast::http
