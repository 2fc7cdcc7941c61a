// The HTTP front: holdfast.v1 as gRPC and as JSON, watches as server-sent events, the Kubernetes
// API, the console, health and metrics. Each of its threads has a loop (loop.h) and a share of the
// connections. What a request does is in http_call.h, and what a gRPC call does in ../grpc.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "common/base/clock.h"
#include "common/base/time.h"
#include "common/net/connection_limiter.h"
#include "common/tls/tls_files.h"
#include "holdfast/result.h"
#include "service/api/auth.h"
#include "service/engine/runner.h"
#include "service/front/grpc/raw_call.h"
#include "service/front/http/http_call.h"
#include "service/front/loop.h"

namespace holdfast::observe {
class AuditLog;
}  // namespace holdfast::observe

namespace holdfast::http {

struct HttpLimits {
  std::size_t max_connections = 100'000;
  std::size_t max_http1_connections = 1000;  // On kHttp1Listener.
  std::size_t max_streams = 10'000;
  std::size_t header_bytes = std::size_t{16} * 1024;
  std::size_t body_bytes = std::size_t{64} * 1024;
  Duration idle_timeout = net::kHttpIdleTimeout;  // of a connection without a request
  Duration request_timeout = Seconds(10);  // to send a whole request, and to take a piece of answer
  // Where identities are required, the time until the first authenticated request.
  Duration auth_timeout = net::kAuthenticationTimeout;
  // A peer that is gone without a word is noticed by TCP probes and pings. Zero turns them off.
  Duration keepalive_time = Seconds(10);
  Duration keepalive_timeout = Seconds(5);
};

struct HttpFrontOptions {
  // HOST:PORT of kMainListener and of kHttp1Listener. Port 0 takes a free one. Without an address,
  // a listener gets connections only through Adopt.
  std::string listen;
  std::string http1_listen;
  // An empty certificate means no TLS, an empty CA no client certificates.
  tls::TlsFiles tls;
  std::size_t threads = 1;
  front::LoopOptions loop;
  observe::FrontLoads other_loads;  // Of the other fronts, for the metrics. It may be empty.
  HttpCallOptions calls;
  grpc_front::RawMethods other_methods;  // An agent's own gRPC methods.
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

  // Ends the streams and the waiting requests, and closes up to `count` connections after their
  // responses. New connections are still served.
  void Drain(std::size_t count);

  // Of an agent, before Stop.
  void Adopt(const front::AcceptedConnection& arrival, ListenerId listener);

  const std::string& address(ListenerId listener) const;  // It has the real port.
  observe::FrontCounters counters(front::Traffic traffic) const;

  // Takes no new connections and requests, answers those that wait that the server stops, and after
  // `grace` cuts off what is left. Returns when no connection is open. Idempotent; not from two
  // threads at once.
  void Stop(Duration grace);

 private:
  class Worker;
  explicit HttpFront(HttpFrontOptions options);
  Status Listen();
  std::vector<observe::FrontLoad> Loads() const;

  HttpFrontOptions options_;
  WatchCounts watches_{};
  std::vector<std::unique_ptr<Worker>> workers_;  // The first one listens, for all of them.
};

}  // namespace holdfast::http
