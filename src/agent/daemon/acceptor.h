// Takes the connections of processes and hands each to its front, on a thread of its own. On the
// socket the first bytes tell which protocol it speaks.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <string_view>
#include <thread>
#include <unordered_map>

#include "agent/daemon/agent_socket.h"
#include "common/base/file_descriptor.h"
#include "common/base/log_throttle.h"
#include "common/net/connection_limiter.h"
#include "service/front/agent_hooks.h"

namespace holdfast::agent_host {

enum class Protocol : std::uint8_t { kGrpc, kHttp, kResp };

// Nothing: these first bytes do not tell yet.
std::optional<Protocol> ProtocolOf(std::string_view first);

class Door {
 public:
  // On the thread of the door.
  struct Hooks {
    std::function<void(Protocol, const front::Arrival&)> arrived;
    // Only of gRPC, which tells nobody; the other fronts do.
    std::function<void(engine::ConnectionId)> closed;
  };

  explicit Door(Hooks hooks);
  ~Door() { Stop(); }
  Door(const Door&) = delete;
  Door& operator=(const Door&) = delete;

  // Both before Start. The file of the socket is created again whenever it is deleted.
  void Listen(AgentSocket socket);
  void Listen(FileDescriptor listener, Protocol protocol);
  void Start();
  // No hook runs afterwards. Idempotent.
  void Stop();

  // Fails while the socket file is gone and cannot be created again. Thread-safe.
  Status CheckSocket() const;

  // As front::Agency has it. Any thread.
  front::Arrival ArrivalOf(int descriptor) const;

 private:
  using Clock = std::chrono::steady_clock;

  struct Watched {
    enum class Is : std::uint8_t { kListener, kSilent, kTwin };
    Is is = Is::kListener;
    FileDescriptor descriptor;
    std::optional<Protocol> protocol = {};
    engine::ConnectionId connection = 0;
  };

  void Run();
  void Watch(Watched watched, std::uint32_t events);
  FileDescriptor Unwatch(int descriptor);
  void Accept(const Watched& listener);
  void Sniff(int descriptor);
  void CloseLateConnections();
  void WatchSocket(FileDescriptor listener);
  void RestoreSocket();
  void HandOver(FileDescriptor descriptor, Protocol protocol, bool on_socket);

  const Hooks hooks_;
  const FileDescriptor epoll_;
  const FileDescriptor stop_;
  // This only bounds the connections that have not reached their front. The limiter of the front
  // has a lower priority, and refuses in the protocol of the client.
  const net::ConnectionLimiter limiter_{{.listener = "agent", .priority = net::Priority::kHighest}};
  const net::ConnectionLimiter grpc_limiter_{
      {.listener = "grpc", .priority = net::Priority::kNormal}};
  AgentSocket socket_;
  int socket_listener_ = -1;  // owned by watched_
  log::Throttle socket_log_;
  std::atomic<bool> socket_is_lost_{false};
  std::unordered_map<int, Watched> watched_;
  // When connections are closed unless they have shown their protocol. They hold nothing yet.
  std::unordered_map<int, Clock::time_point> deadlines_;
  engine::ConnectionId connections_ = 0;
  mutable std::mutex mutex_;
  std::unordered_map<int, front::Arrival> of_grpc_;  // under it, by descriptor
  std::thread thread_;
};

}  // namespace holdfast::agent_host
