// Background work that repeats until its thread is asked to stop.
#pragma once

#include <condition_variable>
#include <mutex>
#include <stop_token>
#include <thread>
#include <utility>

#include "common/base/time.h"

namespace holdfast {

// Returns false, without waiting any longer, once a stop is requested.
inline bool SleepUnlessStopped(const std::stop_token& stop, Duration time) {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any().wait_for(lock, stop, time, [] { return false; });
  return !stop.stop_requested();
}

// The thread calls `work` with its stop token at once, and again `pause` after each call has ended.
template <typename Work>
std::jthread RunPeriodically(Duration pause, Work work) {
  return std::jthread([pause, work = std::move(work)](const std::stop_token& stop) mutable {
    do {
      work(stop);
    } while (SleepUnlessStopped(stop, pause));
  });
}

}  // namespace holdfast
