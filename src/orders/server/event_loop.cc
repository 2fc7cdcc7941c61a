#include "orders/server/event_loop.h"

#include <chrono>
#include <cstring>

#include "common/base/id.h"

namespace holdfast::orders {

WallTime Loop::Now() {
  return WallTime(std::chrono::system_clock::now().time_since_epoch());
}

BootTime Loop::Ticks() {
  return BootTime(std::chrono::steady_clock::now().time_since_epoch());  // that of the timers
}

std::uint64_t Loop::Draw() {
  std::uint64_t bits = 0;
  std::memcpy(&bits, RandomId().data(), sizeof bits);
  return bits;
}

void Loop::After(Duration delay, std::function<void()> then) {
  server_.After(delay, std::move(then));
}

Task<fetch::Response> Loop::Fetch(fetch::Request request) {
  const Promise<fetch::Response> promise;
  fetcher_.Fetch(std::move(request), [this, promise](fetch::Response response) {
    Bring(promise, std::move(response));
  });
  return promise.Wait();
}

void Loop::EndTurn() {
  if (embedded_ != nullptr) {
    embedded_->EndTurn();
    if (embedded_->wants_a_turn()) {
      server_.Post([] {});  // so that the next turn waits for nothing
    }
  }
}

}  // namespace holdfast::orders
