// Accepts the connections of a server of gRPC's library through a ConnectionLimiter, on a thread of
// its own. Nodes and supervisors use such servers among each other.
// gRPC's own listener has no limit on connections, and would use up the process's descriptors.
//
// A refused connection is closed before the HTTP/2 handshake. A gRPC client takes that for a failed
// attempt to connect: its calls fail with UNAVAILABLE without being sent, and it backs off.
//
// A connection is evictable until its first call, which the server's credentials have admitted.
#pragma once

#include <chrono>
#include <limits>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <thread>
#include <unordered_map>
#include <vector>

#include "common/base/time.h"
#include "common/net/connection_limiter.h"
#include "common/net/socket_reference.h"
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
    // Refuses every connection that neither root nor this program's own account has opened.
    bool requires_own_account = false;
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
  class CallObserver;
  class CallObserverFactory;

  // gRPC owns the socket, and closes it without notice.
  struct Connection {
    SocketReference socket;
    std::string peer;  // The client's address, as HOST:PORT without brackets.
    std::unique_ptr<EvictionQueue::Entry> eviction;
  };

  void Run();
  void OnAccepted(int listening_socket, int descriptor);
  // `peer` is the client's address as a URI of gRPC. Any thread may call this.
  void OnCall(std::string_view peer);
  // The result may be too high while it is below the limit.
  std::size_t CountConnections();

  const Options options_;
  const ConnectionLimiter limiter_;
  std::vector<int> sockets_;
  int stop_event_ = -1;
  std::unique_ptr<grpc::experimental::ExternalConnectionAcceptor> acceptor_;
  // The connections by descriptor, including some that have closed.
  std::unordered_map<int, Connection> accepted_;
  std::mutex accepted_mutex_;
  std::chrono::steady_clock::time_point next_recount_;
  std::thread thread_;
};

}  // namespace holdfast::net
