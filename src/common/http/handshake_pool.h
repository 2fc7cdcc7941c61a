// The threads that compute the TLS handshakes of an HttpServer.
//
// A handshake costs as much as dozens of requests, and thousands of them arrive together when
// another node dies. On the server's own thread, they would delay the renewals of the clients that
// are already connected.
//
// Handshakes that have begun go first, and then the newest client. A probe therefore does not wait
// behind a burst of connections, and under a lasting overload no handshake ends after its client
// has turned to another node. This header is internal to the server.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>

#include "common/base/clock.h"
#include "common/net/event_loop.h"

namespace holdfast::http {

// All methods belong to the thread of the loop, which must outlive the pool.
class HandshakePool {
 public:
  enum class Stage : std::uint8_t { kNew, kBegun };

  // While more than kShortQueue new clients wait, those that have waited for kWaitMax are dropped.
  // That is half of the time that the client libraries give an attempt.
  static constexpr Duration kWaitMax = Millis(1500);
  static constexpr std::size_t kShortQueue = 256;
  // Beyond this many, the oldest are dropped at once.
  static constexpr std::size_t kQueueMax = 8192;

  explicit HandshakePool(net::EventLoop& loop, unsigned max_threads = 4);
  // Waits for the steps that are running, and drops the others.
  ~HandshakePool();
  HandshakePool(const HandshakePool&) = delete;
  HandshakePool& operator=(const HandshakePool&) = delete;

  // Makes this pool use the threads of another one, and the same queues. Call it
  // before the first Run. Destroying either pool then ends both.
  void ShareThreadsOf(const HandshakePool& other) { shared_ = other.shared_; }

  // Runs `step` on one of the threads, unless it is dropped, and then `on_done` on the loop. Only
  // `on_done` may own objects of the loop, because `step` is destroyed on the other thread.
  void Run(Stage stage, BootTime now, std::function<void()> step,
           std::function<void(bool has_run)> on_done);

 private:
  struct Job {
    net::EventLoop* loop = nullptr;
    BootTime queued_at;
    std::function<void()> step;
    std::function<void(bool has_run)> on_done;
  };
  struct Threads;
  struct Shared {
    std::mutex mutex;
    std::deque<Job> new_jobs;
    std::deque<Job> begun_jobs;
    std::size_t turns = 0;  // The calls of RunNext that are posted. There is one for each job.
    std::once_flag started;
    std::unique_ptr<Threads> threads;  // They start with the first handshake.
  };

  static void RunNext(Shared& shared);
  // The caller holds the mutex.
  static void DropLateJobs(Shared& shared, BootTime now);
  static void Finish(Job& job, bool has_run);

  net::EventLoop& loop_;
  const unsigned max_threads_;
  std::shared_ptr<Shared> shared_;
};

}  // namespace holdfast::http
