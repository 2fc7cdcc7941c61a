// The threads that compute the TLS handshakes of an HttpServer.
//
// A handshake costs as much as dozens of requests, and thousands of them arrive together when
// another node dies. On the server's own thread, they would delay the renewals of the clients that
// are already connected. This header is internal to the server.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>

#include "common/base/clock.h"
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

  // While this is true, new connections should wait in the listener's backlog, where they cost
  // nothing. A handshake that has begun thus finishes soon.
  bool is_full() const { return pending_ >= kPendingMax; }

  // Returns whether to refuse a client whose first bytes have waited this long. Under a lasting
  // overload, every handshake would otherwise end after its client has turned to another node.
  bool IsTooLate(Duration waited) const {
    return waited > kWaitMax && BootNow() < last_full_ + kWaitMax;
  }

 private:
  // This is half of the time that the client libraries give an attempt.
  static constexpr Duration kWaitMax = Millis(1500);
  // This is enough work for the time until a listener looks again (net::kAcceptRetryDelay).
  static constexpr std::size_t kPendingMax = 256;

  struct Threads;

  net::EventLoop& loop_;
  std::size_t pending_ = 0;
  BootTime last_full_{};
  std::unique_ptr<Threads> threads_;  // They start with the first handshake.
};

}  // namespace holdfast::http
