// Accepts the connections of a server of gRPC's library through a ConnectionLimiter, on a thread of
// its own. Nodes and supervisors use such servers among each other.
// gRPC's own listener has no limit on connections, and would use up the process's descriptors.
//
// A refused connection is closed before the HTTP/2 handshake. A gRPC client takes that for a failed
// attempt to connect: its calls fail with UNAVAILABLE without being sent, and it backs off.
#pragma once

#include <chrono>
#include <limits>
#include <memory>
#include <string>
#include <thread>
#include <unordered_map>
#include <vector>

#include <sys/types.h>

#include "common/base/time.h"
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

  // Begins to accept. The server must have been started.
  void Start();

  // Closes the listening sockets. This must precede the server's shutdown. Idempotent.
  void Stop();

 private:
  // gRPC owns the descriptor of a connection and may have closed it, so the device and the inode
  // tell whether the number still refers to the same socket.
  struct SocketId {
    dev_t device = 0;
    ino_t inode = 0;
  };

  void Run();
  void OnAccepted(int listening_socket, int descriptor);
  // The result may be too high while it is below the limit.
  std::size_t CountConnections();

  const Options options_;
  const ConnectionLimiter limiter_;
  std::vector<int> sockets_;
  int stop_event_ = -1;
  std::unique_ptr<grpc::experimental::ExternalConnectionAcceptor> acceptor_;
  // The connections by descriptor, including some that have closed. Only the thread uses these.
  std::unordered_map<int, SocketId> accepted_;
  std::chrono::steady_clock::time_point next_recount_;
  std::thread thread_;
};

}  // namespace holdfast::net
