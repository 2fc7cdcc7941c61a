// The production Environment: a single-threaded event loop on which all order logic runs. Other
// threads only post results to it. The loop must outlive everything that uses it.
#pragma once

#include <functional>
#include <utility>

#include "common/fetch/fetch.h"
#include "common/http/http_server.h"
#include "orders/api/api.h"
#include "orders/core/environment.h"
#include "orders/store/embedded_store.h"

namespace holdfast::orders {

class EventLoop final : public Environment {
 public:
  WallTime Now() override;
  BootTime MonotonicNow() override;
  std::uint64_t Random() override;
  void After(Duration delay, std::function<void()> callback) override;

  // Sends an HTTP request without blocking the loop.
  Task<fetch::Response> Fetch(fetch::Request request) {
    return Fetch(fetcher_, std::move(request));
  }
  // Does the same with the connections of `fetcher`, which must not outlive the loop.
  Task<fetch::Response> Fetch(fetch::Fetcher& fetcher, fetch::Request request);
  // Fulfills `promise` on the loop's thread. Any thread may call this.
  template <typename T>
  void PostResult(const Promise<T>& promise, T value) {
    server_.Post([promise, value = std::move(value)]() mutable { promise.Keep(std::move(value)); });
  }

  // Runs the loop until `task` has finished, and returns its result.
  template <typename T>
  T Run(Task<T>&& task) {
    for (EndTurn(); !task.done(); EndTurn()) {
      server_.Turn();
    }
    return task.Take();
  }

  // Sets the embedded store that is committed after each turn of the loop. Null removes it.
  void CommitEachTurn(EmbeddedStore* store) {
    HF_CHECK(store == nullptr || embedded_ == nullptr, "a loop commits one store");
    embedded_ = store;
  }
  // Commits the embedded store, if there is one. It must be called after each turn.
  void EndTurn();
  http::HttpServer& server() { return server_; }

 private:
  http::HttpServer server_{http::ServerOptions{.max_body_bytes = kBodyBytesMax}};
  fetch::Fetcher fetcher_;
  EmbeddedStore* embedded_ = nullptr;
};

}  // namespace holdfast::orders
