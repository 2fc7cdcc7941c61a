// Samples the readiness of a node, and drains its connections while it stays unready.
#include "service/server/drain_monitor.h"

#include <algorithm>
#include <utility>

#include <pthread.h>

#include "common/base/log.h"

namespace holdfast::server {

std::size_t DrainPolicy::CountToDrain(bool is_ready, BootTime now) {
  if (is_ready) {
    *this = {};
    return 0;
  }
  unready_since_ = unready_since_.value_or(now);
  if (now - *unready_since_ >= kUnreadyMax) {
    count_ = std::clamp(2 * count_, kCountMin, kCountMax);
  }
  return count_;
}

DrainMonitor::DrainMonitor(Clock& clock, std::function<bool()> is_ready,
                           std::function<void(std::size_t count)> drain)
    : clock_(clock),
      is_ready_(std::move(is_ready)),
      drain_(std::move(drain)),
      thread_(&DrainMonitor::Run, this) {}

DrainMonitor::~DrainMonitor() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  stop_requested_.notify_one();
  thread_.join();
}

void DrainMonitor::Run() {
  pthread_setname_np(pthread_self(), "drain");
  DrainPolicy policy;
  bool was_draining = false;
  std::unique_lock lock(mutex_);
  while (!stop_requested_.wait_for(lock, kInterval, [this] { return stopping_; })) {
    const std::size_t count = policy.CountToDrain(is_ready_(), clock_.Now());
    const bool drains = count > 0;
    if (drains && !was_draining) {
      log::Warning("this node is not ready, and closes client connections until it is");
    }
    if (drains) {
      drain_(count);
    }
    was_draining = drains;
  }
}

}  // namespace holdfast::server
