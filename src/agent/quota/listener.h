// A TCP listener with a thread of its own, on which the agent's RESP front runs its connections.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string>

#include "common/net/acceptor.h"
#include "holdfast/result.h"

namespace holdfast::agent {

using net::TcpSocket;

class Listener {
 public:
  // Connections beyond this number are refused.
  static constexpr std::size_t kConnectionsMax = 4096;

  // A connection counts against the limit until its slot is destroyed.
  using Slot = std::shared_ptr<void>;
  using ConnectionHandler = std::function<void(TcpSocket&&, Slot)>;

  // Returns the bytes that give a refused client the reason.
  using RefusalWriter = std::string (*)(const std::string& reason);

  // `name` appears in logs, metrics and the thread's name. `handler` runs on that thread.
  Listener(const char* name, net::Priority priority, RefusalWriter refusal,
           ConnectionHandler handler);
  // Closes all connections, by destroying the pending operations that own them.
  ~Listener();
  Listener(const Listener&) = delete;
  Listener& operator=(const Listener&) = delete;

  // Listens on HOST:PORT, where port 0 picks a free one, and starts the thread. Call it once.
  Status Listen(const std::string& listen);
  // HOST:PORT, with the port that was bound.
  const std::string& address() const;
  const net::ConnectionLimiter& limiter() const;

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace holdfast::agent
