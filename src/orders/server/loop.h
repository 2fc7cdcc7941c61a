// The real world: one thread on which everything decides, turn by turn. Other threads only bring it
// answers. It has to outlive all that uses it.
#pragma once

#include <functional>
#include <utility>

#include "common/fetch/fetch.h"
#include "common/http/http_server.h"
#include "orders/api/api.h"
#include "orders/core/world.h"
#include "orders/store/embedded_store.h"

namespace holdfast::orders {

class Loop final : public World {
 public:
  WallTime Now() override;
  BootTime Ticks() override;
  std::uint64_t Draw() override;
  void After(Duration delay, std::function<void()> then) override;

  Task<fetch::Response> Fetch(fetch::Request request);
  // From any thread.
  template <typename T>
  void Bring(const Promise<T>& promise, T value) {
    server_.Post([promise, value = std::move(value)]() mutable { promise.Keep(std::move(value)); });
  }

  // Turns until it is done.
  template <typename T>
  T Run(Task<T>&& task) {
    for (EndTurn(); !task.done(); EndTurn()) {
      server_.Turn();
    }
    return task.Take();
  }

  // Null: none any more.
  void CommitEachTurn(EmbeddedStore* store) { embedded_ = store; }
  void EndTurn();
  http::HttpServer& server() { return server_; }

 private:
  http::HttpServer server_{http::ServerOptions{.max_body_bytes = kBodyBytesMax}};
  fetch::Fetcher fetcher_;
  EmbeddedStore* embedded_ = nullptr;
};

}  // namespace holdfast::orders
