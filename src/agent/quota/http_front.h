// The agent's HTTP listener for quota decisions, health checks and metrics. It runs the shared HTTP
// server in plain text on a thread of its own. A request that waits delays no other connection.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <thread>

#include "common/http/async_handler.h"
#include "common/http/http_server.h"
#include "holdfast/result.h"
#include "service/front/pending_result.h"

namespace holdfast::agent {

class HttpFront final : private http::RequestHandler {
 public:
  // Listens on HOST:PORT, where port 0 picks a free one. `handler` runs on the front's thread.
  static Result<std::unique_ptr<HttpFront>> Start(const std::string& listen,
                                                  http::AsyncHandler handler);
  // Closes the connections without waiting for them. Later responses are discarded.
  ~HttpFront() override;
  HttpFront(const HttpFront&) = delete;
  HttpFront& operator=(const HttpFront&) = delete;

  // HOST:PORT, with the port that was bound.
  const std::string& address() const { return server_.address(); }

 private:
  struct OpenRequest {
    std::shared_ptr<http::Exchange> exchange;
    front::PendingResult<http::HttpResponse> response;
  };

  explicit HttpFront(http::AsyncHandler handler);
  void OnRequest(std::shared_ptr<http::Exchange> exchange) override;
  // Sends the response to an open request, or arranges to be called again when there is one.
  void RespondOrWait(std::uint64_t id);

  const http::AsyncHandler handler_;
  http::HttpServer server_;
  // These refer to the server, so they are destroyed before it.
  std::map<std::uint64_t, OpenRequest> open_requests_;
  std::uint64_t next_id_ = 0;
  std::thread thread_;
};

}  // namespace holdfast::agent
