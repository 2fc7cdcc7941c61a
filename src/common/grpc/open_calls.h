// How many calls gRPC is not done with. What they use waits for them before it goes.
#pragma once

#include <condition_variable>
#include <mutex>

namespace holdfast::rpc {

// Thread-safe.
class OpenCalls {
 public:
  void Add() {
    const std::lock_guard lock(mutex_);
    ++count_;
  }
  void Remove() {
    const std::lock_guard lock(mutex_);
    --count_;
    none_.notify_all();
  }
  void WaitForNone() {
    std::unique_lock lock(mutex_);
    none_.wait(lock, [this] { return count_ == 0; });
  }

 private:
  std::mutex mutex_;
  std::condition_variable none_;
  int count_ = 0;
};

}  // namespace holdfast::rpc
