// The gRPC front: holdfast.v1, health and reflection on one listener, served by the thread of the
// process's completion queue (measured: more threads are slower, docs/internals/decisions/0005).
// What its loop does is in loop.h.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "common/base/clock.h"
#include "common/base/file_descriptor.h"
#include "common/base/time.h"
#include "common/grpc/queue.h"
#include "common/net/connection_limiter.h"
#include "common/tls/tls_files.h"
#include "holdfast/result.h"
#include "service/api/auth.h"
#include "service/engine/runner.h"
#include "service/front/grpc/raw_call.h"
#include "service/front/loop.h"

namespace holdfast::observe {
class AuditLog;
}  // namespace holdfast::observe

namespace holdfast::grpc_front {

struct GrpcFrontOptions {
  std::string listen;  // HOST:PORT; port 0 takes a free one. Empty at an agent: see Adopt
  // An empty certificate means no TLS, an empty CA no client certificates.
  tls::TlsFiles tls;
  Duration keepalive_time = Seconds(10);
  Duration keepalive_timeout = Seconds(5);
  // The time for the handshake and, where tokens are required, for the first authenticated call.
  Duration auth_timeout = net::kAuthenticationTimeout;
  std::size_t max_streams = 10'000;       // open calls of one connection
  std::size_t max_connections = 100'000;  // Of the listener, including those that speak HTTP/1.
  front::LoopOptions loop;
  RawMethods others;  // at an agent
};

inline constexpr int kRequestBytesMax = 4 << 20;

// Thread-safe.
class GrpcFront {
 public:
  // `audit` may be null. All must outlive the front. kUnavailable when it cannot listen.
  static Result<std::unique_ptr<GrpcFront>> Start(engine::Runner& runner, rpc::Queue& queue,
                                                  Clock& clock,
                                                  const api::Authenticator& authenticator,
                                                  observe::AuditLog* audit,
                                                  const GrpcFrontOptions& options);
  ~GrpcFront();
  GrpcFront(const GrpcFront&) = delete;
  GrpcFront& operator=(const GrpcFront&) = delete;

  // At a server, once: begins to accept connections. Those that speak HTTP/1 go to `on_http1`, on
  // the listener's thread.
  void StartAccepting(std::function<void(FileDescriptor)> on_http1);

  // Reads the certificate again, for connections that come. After an error the old one stays.
  Status ReloadTls();

  // Sends GOAWAY on the open connections, and ends their streams and waiting calls. New connections
  // are still served. It must not be called during or after Stop.
  void Drain();

  // Of an agent, before Stop.
  void Adopt(const front::AcceptedConnection& arrival);

  int port() const;
  observe::FrontCounters counters() const;
  const observe::RequestMeter& meter() const;  // lives as long as the front

  // Refuses new calls, lets those finish that the engine answers at once, tells those that wait
  // that the server stops, and after `grace` cuts off what is left. Returns when no call is open.
  // Idempotent; not from two threads at once.
  void Stop(Duration grace);

 private:
  class Impl;
  explicit GrpcFront(std::unique_ptr<Impl> impl);
  const std::unique_ptr<Impl> impl_;
};

}  // namespace holdfast::grpc_front
