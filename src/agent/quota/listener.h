// The thread of a front of the agent: it takes connections on an address and runs what they do.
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
  static constexpr std::size_t kConnectionsMax = 4096;  // further ones are refused

  // Keeps the place of a connection until it is gone.
  using Place = std::shared_ptr<void>;
  using Serve = std::function<void(TcpSocket&&, Place)>;

  // Returns the bytes that give a refused client the reason.
  using Refusal = std::string (*)(const std::string& reason);

  // `name`: of the front and of its thread. `serve` runs on that thread.
  Listener(const char* name, net::Priority priority, Refusal refusal, Serve serve);
  // Cuts the connections: the handlers that hold them are destroyed.
  ~Listener();
  Listener(const Listener&) = delete;
  Listener& operator=(const Listener&) = delete;

  // HOST:PORT; port 0 takes a free one. Starts the thread. To be called once.
  Status Listen(const std::string& listen);
  // HOST:PORT with the port that it has.
  const std::string& address() const;
  const net::ConnectionLimiter& limiter() const;

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace holdfast::agent
