// Accepts the connections of local processes on its own thread, and hands each one to the front for
// its protocol. A TCP listener has a fixed protocol. On the Unix socket the first bytes decide.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>
#include <thread>
#include <unordered_map>

#include "agent/daemon/agent_socket.h"
#include "common/base/file_descriptor.h"
#include "common/base/log_throttle.h"
#include "common/net/connection_limiter.h"
#include "service/front/agent_hooks.h"

namespace holdfast::agent_daemon {

enum class Protocol : std::uint8_t { kGrpc, kHttp, kResp };

// Returns the protocol of a connection that starts with these bytes, or nothing if more are needed.
std::optional<Protocol> DetectProtocol(std::string_view first);

class Acceptor {
 public:
  // It runs on the acceptor's thread.
  using OnAccepted = std::function<void(Protocol, const front::AcceptedConnection&)>;

  explicit Acceptor(OnAccepted on_accepted);
  ~Acceptor() { Stop(); }
  Acceptor(const Acceptor&) = delete;
  Acceptor& operator=(const Acceptor&) = delete;

  // Call these before Start. The socket file is created again whenever it is deleted.
  void Listen(AgentSocket socket);
  void Listen(FileDescriptor listener, Protocol protocol);
  // Starts the thread that accepts connections.
  void Start();
  // Stops that thread. Nothing is handed over afterwards. It may be called more than once.
  void Stop();

  // Fails while the socket file is gone and cannot be created again. Thread-safe.
  Status CheckSocket() const;

 private:
  using Clock = std::chrono::steady_clock;

  struct Watched {
    enum class Kind : std::uint8_t {
      kListener,
      kUndetected,  // A connection that has not shown its protocol yet.
    };
    Kind kind = Kind::kListener;
    FileDescriptor descriptor;
    std::optional<Protocol> protocol = {};
    std::unique_ptr<net::EvictionQueue::Entry> eviction = nullptr;
  };

  void Run();
  void Watch(Watched watched, std::uint32_t events);
  FileDescriptor Unwatch(int descriptor);
  void Accept(const Watched& listener);
  // Waits for net::kAcceptRetryDelay, or until the acceptor is stopped.
  void Pause() const;
  void PeekAtProtocol(int descriptor);
  void CloseLateConnections();
  void WatchSocket(FileDescriptor listener);
  void RestoreSocket();
  void HandOver(FileDescriptor descriptor, Protocol protocol, bool on_socket);

  const OnAccepted on_accepted_;
  const FileDescriptor epoll_;
  const FileDescriptor stop_;
  // This only bounds the connections that have not reached their front. The limiter of the front
  // has a lower priority, and refuses in the protocol of the client.
  const net::ConnectionLimiter limiter_{{.listener = "agent", .priority = net::Priority::kHighest}};
  AgentSocket socket_;
  int socket_listener_ = -1;  // It is owned by watched_.
  log::Throttle socket_log_;
  std::atomic<bool> socket_is_lost_{false};
  std::unordered_map<int, Watched> watched_;
  // When connections are closed unless they have shown their protocol. They hold nothing yet.
  std::unordered_map<int, Clock::time_point> deadlines_;
  // This many connections were handed over in a shortage of descriptors since the last pause.
  int handed_over_in_shortage_ = 0;
  engine::ConnectionId last_connection_ = 0;
  std::thread thread_;
};

}  // namespace holdfast::agent_daemon
