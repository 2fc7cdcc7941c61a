// The real clocks, random numbers, timers and HTTP client of the order service.
#include "orders/server/event_loop.h"

#include <chrono>
#include <cstring>

#include "common/base/id.h"

namespace holdfast::orders {

WallTime EventLoop::Now() {
  return WallTime(std::chrono::system_clock::now().time_since_epoch());
}

BootTime EventLoop::MonotonicNow() {
  // This is the clock that the timers use.
  return BootTime(std::chrono::steady_clock::now().time_since_epoch());
}

std::uint64_t EventLoop::Random() {
  std::uint64_t bits = 0;
  std::memcpy(&bits, RandomId().data(), sizeof bits);
  return bits;
}

void EventLoop::After(Duration delay, std::function<void()> callback) {
  server_.After(delay, std::move(callback));
}

Task<fetch::Response> EventLoop::Fetch(fetch::Fetcher& fetcher, fetch::Request request) {
  const Promise<fetch::Response> promise;
  fetcher.Fetch(std::move(request), [this, promise](fetch::Response response) {
    PostResult(promise, std::move(response));
  });
  return promise.Wait();
}

void EventLoop::EndTurn() {
  if (embedded_ != nullptr) {
    embedded_->EndTurn();
    if (embedded_->has_work()) {
      server_.Post([] {});  // This keeps the next turn from blocking.
    }
  }
}

}  // namespace holdfast::orders
