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
  explicit Threads(unsigned max_threads) {
    for (unsigned i = std::clamp(std::thread::hardware_concurrency() / 2, 1U, max_threads); i > 0;
         --i) {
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

HandshakePool::HandshakePool(net::EventLoop& loop, unsigned max_threads)
    : loop_(loop), max_threads_(max_threads), shared_(std::make_shared<Shared>()) {}

HandshakePool::~HandshakePool() {
  if (const std::unique_ptr<Threads> threads = std::move(shared_->threads)) {
    threads->steps.stop();
  }
  shared_->new_jobs.clear();
  shared_->begun_jobs.clear();
}

void HandshakePool::Run(Stage stage, BootTime now, std::function<void()> step,
                        std::function<void(bool has_run)> on_done) {
  std::call_once(shared_->started,
                 [this] { shared_->threads = std::make_unique<Threads>(max_threads_); });
  const std::scoped_lock lock(shared_->mutex);
  (stage == Stage::kNew ? shared_->new_jobs : shared_->begun_jobs)
      .push_back({&loop_, now, std::move(step), std::move(on_done)});
  DropLateJobs(*shared_, now);
  if (shared_->turns < shared_->new_jobs.size() + shared_->begun_jobs.size()) {
    ++shared_->turns;
    boost::asio::post(shared_->threads->steps, [&shared = *shared_] { RunNext(shared); });
  }
}

void HandshakePool::RunNext(Shared& shared) {
  std::unique_lock lock(shared.mutex);
  --shared.turns;
  DropLateJobs(shared, BootNow());
  const bool has_begun = !shared.begun_jobs.empty();
  if (!has_begun && shared.new_jobs.empty()) {
    return;
  }
  Job job = std::move(has_begun ? shared.begun_jobs.front() : shared.new_jobs.back());
  has_begun ? shared.begun_jobs.pop_front() : shared.new_jobs.pop_back();
  lock.unlock();
  job.step();
  Finish(job, /*has_run=*/true);
}

void HandshakePool::DropLateJobs(Shared& shared, BootTime now) {
  std::deque<Job>& jobs = shared.new_jobs;
  while (jobs.size() > kQueueMax ||
         (jobs.size() > kShortQueue && now - jobs.front().queued_at > kWaitMax)) {
    Finish(jobs.front(), /*has_run=*/false);
    jobs.pop_front();
  }
}

void HandshakePool::Finish(Job& job, bool has_run) {
  job.loop->Post([on_done = std::exchange(job.on_done, nullptr), has_run] { on_done(has_run); });
}

}  // namespace holdfast::http
