// Accepts the TCP connections of a RESP server. It is used only on the thread of its Poller.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "common/net/connection_limiter.h"
#include "holdfast/result.h"
#include "service/front/resp/poller.h"

namespace holdfast::resp {

// Returns the complete error reply for a connection that is refused.
std::string ConnectionRefusal(const std::string& reason, ErrorCode code = ErrorCode::kOverloaded);

class RespListener {
 public:
  // `on_accept` takes ownership of each non-blocking socket that `limiter` admits. The references
  // must outlive the listener.
  RespListener(Poller& poller, const net::ConnectionLimiter& limiter,
               std::function<void(int descriptor)> on_accept)
      : poller_(poller), limiter_(limiter), on_accept_(std::move(on_accept)) {}

  // Listens on HOST:PORT, where port 0 selects a free one. It may be called once, before the
  // Poller's thread starts.
  Status Listen(const std::string& listen);
  // Stops listening. The Poller must be drained before the listener is destroyed.
  void Close();

  // Returns HOST:PORT with the bound port, or an empty string before Listen.
  const std::string& address() const { return address_; }

 private:
  void Accept(bool ok);

  Poller& poller_;
  const net::ConnectionLimiter& limiter_;
  const std::function<void(int descriptor)> on_accept_;
  rpc::Event<RespListener> acceptable_{*this, &RespListener::Accept};
  std::optional<RespSocket> socket_;
  std::string address_;
};

}  // namespace holdfast::resp
