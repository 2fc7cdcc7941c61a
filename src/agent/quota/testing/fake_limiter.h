// A limiter for the tests of fronts. It records requests, and responds at once or when it is told.
#pragma once

#include <condition_variable>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "service/limits/price.h"

namespace holdfast::agent {

// Thread-safe.
class FakeLimiter final : public limits::Limiter {
 public:
  using Decisions = Result<std::vector<limits::Decision>>;
  struct Request {
    std::vector<limits::Price> prices;
    BootTime deadline;
    Callback done;  // The test calls this for a request that was not answered at once.
  };

  void Decide(std::vector<limits::Price> prices, BootTime deadline, Callback done) override {
    std::unique_lock lock(mutex_);
    requests_.push_back({std::move(prices), deadline, done});
    arrived_.notify_all();
    const std::optional<Decisions> decisions = decisions_;
    lock.unlock();
    if (decisions.has_value()) {
      done(*decisions);
    }
  }

  // Later requests get these decisions at once. Until this is called, requests wait.
  void RespondWith(Decisions decisions) {
    const std::lock_guard lock(mutex_);
    decisions_ = std::move(decisions);
  }
  std::vector<Request> requests() const {
    const std::lock_guard lock(mutex_);
    return requests_;
  }
  // Waits for the first request, and returns it. Throws if none arrives.
  Request AwaitFirstRequest() {
    std::unique_lock lock(mutex_);
    arrived_.wait_for(lock, Seconds(30), [this] { return !requests_.empty(); });
    return requests_.at(0);
  }

 private:
  mutable std::mutex mutex_;
  std::condition_variable arrived_;
  std::optional<Decisions> decisions_;
  std::vector<Request> requests_;
};

}  // namespace holdfast::agent
