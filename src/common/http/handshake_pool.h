// The threads that compute the TLS handshakes of an HttpServer.
//
// A handshake costs as much as dozens of requests, and thousands of them arrive together when
// another node dies. On the server's own thread, they would delay the renewals of the clients that
// are already connected. This header is internal to the server.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>

#include "common/net/event_loop.h"

namespace holdfast::http {

// All methods belong to the thread of the loop, which must outlive the pool.
class HandshakePool {
 public:
  explicit HandshakePool(net::EventLoop& loop);
  // Waits for the steps that are running, and drops the others.
  ~HandshakePool();
  HandshakePool(const HandshakePool&) = delete;
  HandshakePool& operator=(const HandshakePool&) = delete;

  // Runs `step` on one of the threads, and then `on_done` on the loop. Only `on_done` may own
  // objects of the loop, because `step` is destroyed on the other thread.
  void Run(std::function<void()> step, std::function<void()> on_done);

  // While this is true, new connections should wait in the listener's backlog. They cost nothing
  // there, and their timeouts do not run. A handshake that has begun thus finishes soon.
  bool is_full() const { return pending_ >= kPendingMax; }

 private:
  // This is enough work for the time until a listener looks again (net::kAcceptRetryDelay).
  static constexpr std::size_t kPendingMax = 256;

  struct Threads;

  net::EventLoop& loop_;
  std::size_t pending_ = 0;
  std::unique_ptr<Threads> threads_;  // They start with the first handshake.
};

}  // namespace holdfast::http
