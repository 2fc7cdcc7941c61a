#include "service/replication/task_thread.h"

#include <utility>

#include <pthread.h>

namespace holdfast::engine {

TaskThread::TaskThread(const char* name)
    : thread_([this, name] {
        pthread_setname_np(pthread_self(), name);
        Run();
      }) {}

void TaskThread::Post(std::function<void()> task) {
  const std::lock_guard lock(mutex_);
  tasks_.push_back(std::move(task));
  changed_.notify_all();
}

void TaskThread::Stop(const std::function<void()>& interrupt) {
  constexpr Duration kInterruptInterval = Millis(50);
  std::unique_lock lock(mutex_);
  if (std::exchange(is_stopping_, true)) {
    return;
  }
  changed_.notify_all();
  while (!changed_.wait_for(lock, kInterruptInterval, [this] { return has_stopped_; })) {
    lock.unlock();
    interrupt();
    lock.lock();
  }
  thread_.join();
}

bool TaskThread::IsStopping() {
  const std::lock_guard lock(mutex_);
  return is_stopping_;
}

void TaskThread::Pause(Duration time) {
  std::unique_lock lock(mutex_);
  changed_.wait_for(lock, time, [this] { return is_stopping_; });
}

void TaskThread::Run() {
  while (true) {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return is_stopping_ || !tasks_.empty(); });
    if (is_stopping_) {
      has_stopped_ = true;
      changed_.notify_all();
      return;
    }
    const std::function<void()> task = std::move(tasks_.front());
    tasks_.pop_front();
    lock.unlock();
    task();
  }
}

}  // namespace holdfast::engine
