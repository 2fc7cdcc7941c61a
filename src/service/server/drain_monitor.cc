// Samples the readiness of a node, and drains its connections while it stays unready.
#include "service/server/drain_monitor.h"

#include <utility>

#include <pthread.h>

#include "common/base/log.h"

namespace holdfast::server {

bool DrainPolicy::ShouldDrain(bool is_ready, BootTime now) {
  if (is_ready) {
    unready_since_.reset();
    return false;
  }
  unready_since_ = unready_since_.value_or(now);
  return now - *unready_since_ >= kUnreadyMax;
}

DrainMonitor::DrainMonitor(Clock& clock, std::function<bool()> is_ready,
                           std::function<void()> drain)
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
    const bool drains = policy.ShouldDrain(is_ready_(), clock_.Now());
    if (drains && !was_draining) {
      log::Warning("this node is not ready, and closes client connections until it is");
    }
    if (drains) {
      drain_();
    }
    was_draining = drains;
  }
}

}  // namespace holdfast::server
