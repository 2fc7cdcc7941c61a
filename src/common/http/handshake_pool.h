// The threads that compute the TLS handshakes of an HttpServer.
//
// A handshake costs as much as dozens of requests, and thousands of them arrive together when
// another node dies. On the server's own thread, they would delay the renewals of the clients that
// are already connected. This header is internal to the server.
#pragma once

#include <atomic>
#include <cstddef>
#include <functional>
#include <memory>
#include <mutex>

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

  // Makes this pool use the threads of another one, and the same limit on pending steps. Call it
  // before the first Run. Destroying either pool then ends both.
  void ShareThreadsOf(const HandshakePool& other) { shared_ = other.shared_; }

  // Runs `step` on one of the threads, and then `on_done` on the loop. Only `on_done` may own
  // objects of the loop, because `step` is destroyed on the other thread.
  void Run(std::function<void()> step, std::function<void()> on_done);

  // While this is true, new connections should wait in the listener's backlog, where they cost
  // nothing. A handshake that has begun thus finishes soon.
  bool is_full() const { return shared_->pending >= kPendingMax; }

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
  struct Shared {
    std::atomic<std::size_t> pending = 0;
    std::once_flag started;
    std::unique_ptr<Threads> threads;  // They start with the first handshake.
  };

  net::EventLoop& loop_;
  std::shared_ptr<Shared> shared_;
  BootTime last_full_{};
};

}  // namespace holdfast::http
