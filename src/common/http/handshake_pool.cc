// Implements HandshakePool with an io_context that several threads run.
#include "common/http/handshake_pool.h"

#include <algorithm>
#include <thread>
#include <utility>
#include <vector>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <pthread.h>

namespace holdfast::http {

struct HandshakePool::Threads {
  // Half of the processors stay free for requests, the log and etcd.
  Threads() {
    for (unsigned i = std::clamp(std::thread::hardware_concurrency() / 2, 1U, 4U); i > 0; --i) {
      threads.emplace_back([this] {
        pthread_setname_np(pthread_self(), "handshakes");
        steps.run();
      });
    }
  }

  boost::asio::io_context steps;
  boost::asio::executor_work_guard<boost::asio::io_context::executor_type> work{
      steps.get_executor()};
  std::vector<std::jthread> threads;
};

HandshakePool::HandshakePool(net::EventLoop& loop)
    : loop_(loop), shared_(std::make_shared<Shared>()) {}

HandshakePool::~HandshakePool() {
  if (const std::unique_ptr<Threads> threads = std::move(shared_->threads)) {
    threads->steps.stop();
  }
}

void HandshakePool::Run(std::function<void()> step, std::function<void()> on_done) {
  std::call_once(shared_->started, [this] { shared_->threads = std::make_unique<Threads>(); });
  ++shared_->pending;
  if (is_full()) {
    last_full_ = BootNow();
  }
  boost::asio::post(shared_->threads->steps,
                    [this, work = std::move(step), done = std::move(on_done)]() mutable {
                      work();
                      loop_.Post([this, finish = std::exchange(done, nullptr)] {
                        --shared_->pending;
                        finish();
                      });
                    });
}

}  // namespace holdfast::http
