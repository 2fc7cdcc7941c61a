// A thread that runs tasks in the order in which they were posted.
#pragma once

#include <condition_variable>
#include <deque>
#include <functional>
#include <mutex>
#include <thread>

#include "common/base/time.h"

namespace holdfast::engine {

// Thread-safe, except that only its owner may call Stop.
class TaskThread {
 public:
  explicit TaskThread(const char* name);
  ~TaskThread() { Stop(); }
  TaskThread(const TaskThread&) = delete;
  TaskThread& operator=(const TaskThread&) = delete;

  void Post(std::function<void()> task);
  // Drops the waiting tasks, and waits for the running one. Meanwhile, it keeps calling
  // `interrupt`, which can cancel whatever that task is blocked in.
  void Stop(const std::function<void()>& interrupt = [] {});

  // These are for a long task. The pause ends early at a stop.
  bool IsStopping();
  void Pause(Duration time);

 private:
  void Run();

  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<std::function<void()>> tasks_;
  bool is_stopping_ = false;
  bool has_stopped_ = false;
  std::thread thread_;
};

}  // namespace holdfast::engine
