// Accepts the connections of a gRPC server through a ConnectionLimiter, on a thread of its own.
// gRPC's own listener has no limit on connections, and would use up the process's descriptors.
//
// A refused connection is closed before the HTTP/2 handshake. A gRPC client takes that for a failed
// attempt to connect: its calls fail with UNAVAILABLE without being sent, and it backs off.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <limits>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>
#include <unordered_map>
#include <vector>

#include <sys/types.h>

#include "common/base/file_descriptor.h"
#include "common/base/time.h"
#include "common/grpc/new_connections.h"
#include "common/net/connection_limiter.h"
#include "holdfast/result.h"

namespace grpc {
class ServerBuilder;
class ServerCredentials;
namespace experimental {
class ExternalConnectionAcceptor;
}
}  // namespace grpc

namespace holdfast::net {

class GrpcListener {
 public:
  struct Options {
    // Names the listener in logs and metrics.
    std::string name;
    Priority priority = Priority::kNormal;
    // How long sent bytes may stay unacknowledged (TCP_USER_TIMEOUT). gRPC's own listener sets
    // this to its keepalive timeout.
    Duration send_timeout = Seconds(20);
    // The time for the handshakes of TLS and HTTP/2, and for authentication.
    Duration handshake_timeout = kAuthenticationTimeout;
    // Whether a connection is closed unless MarkAuthenticated is called within that time.
    bool requires_authentication = false;
    // This includes the connections that were passed on because they speak HTTP/1.
    std::size_t max_connections = std::numeric_limits<std::size_t>::max();
  };

  explicit GrpcListener(Options options);
  ~GrpcListener();
  GrpcListener(const GrpcListener&) = delete;
  GrpcListener& operator=(const GrpcListener&) = delete;

  // Listens on HOST:PORT for the server that `builder` will build, and returns the port. As in
  // gRPC, a name stands for all of its addresses, and a wildcard for both IPv4 and IPv6.
  Result<int> Listen(const std::string& address, grpc::ServerBuilder& builder,
                     std::shared_ptr<grpc::ServerCredentials> credentials);

  // Takes over a non-blocking connection. It runs on the listener's thread.
  using ConnectionHandler = std::function<void(FileDescriptor)>;

  // Begins to accept. The server must have been started. If there is an `on_http1`, it gets the
  // connections that speak HTTP/1.
  void Start(ConnectionHandler on_http1 = {});

  // Closes the listening sockets. This must precede the server's shutdown. Idempotent.
  void Stop();

  // Records that a call has proved an identity, or is a health check, which needs none. `peer` is
  // ServerContext::peer(). Thread-safe.
  void MarkAuthenticated(std::string_view peer);

  // False if MarkAuthenticated would have no effect, which lets calls skip it. Thread-safe.
  bool has_unauthenticated() const { return has_unauthenticated_.load(); }

 private:
  // gRPC owns the descriptor of a connection and may have closed it, so the device and the inode
  // tell whether the number still refers to the same socket.
  struct SocketId {
    dev_t device = 0;
    ino_t inode = 0;
  };
  // A connection that has not authenticated yet.
  struct Unauthenticated {
    int descriptor = -1;
    dev_t device = 0;
    ino_t inode = 0;
    std::chrono::steady_clock::time_point deadline;
  };

  void Run();
  void OnAccepted(int listening_socket, int descriptor);
  void HandOver(HttpVersion version, NewConnection connection);
  void CloseUnauthenticated();
  // The result may be too high while it is below the limit.
  std::size_t CountConnections();

  const Options options_;
  const ConnectionLimiter limiter_;
  std::vector<int> sockets_;
  int stop_event_ = -1;
  std::unique_ptr<grpc::experimental::ExternalConnectionAcceptor> acceptor_;
  ConnectionHandler on_http1_;
  // Only the listener's thread uses this, and only if there is an `on_http1_`.
  NewConnections new_connections_{std::bind_front(&GrpcListener::HandOver, this)};
  // The connections by descriptor, including some that have closed. Only that thread uses these.
  std::unordered_map<int, SocketId> accepted_;
  std::chrono::steady_clock::time_point next_recount_;

  std::mutex mutex_;
  // The key is the client's address and port. Guarded by the mutex.
  std::unordered_multimap<std::string, Unauthenticated> unauthenticated_;
  std::atomic<bool> has_unauthenticated_{false};

  std::thread thread_;
};

}  // namespace holdfast::net
