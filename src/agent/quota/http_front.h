// The agent's HTTP listener for quota decisions, health checks and metrics. It runs the shared HTTP
// server in plain text on a thread of its own. Every response comes from memory, so nothing waits.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <thread>

#include "agent/quota/agent.h"
#include "agent/quota/http_api.h"
#include "common/http/http_server.h"
#include "holdfast/result.h"

namespace holdfast::agent {

class HttpFront final : private http::RequestHandler {
 public:
  using Handler = std::function<http::HttpResponse(const HttpApiRequest&)>;

  // Listens on HOST:PORT, where port 0 picks a free one. `handler` runs on the front's thread.
  static Result<std::unique_ptr<HttpFront>> Start(const std::string& listen, Handler handler);
  // Closes the connections without waiting for them.
  ~HttpFront() override;
  HttpFront(const HttpFront&) = delete;
  HttpFront& operator=(const HttpFront&) = delete;

  // HOST:PORT, with the port that was bound.
  const std::string& address() const { return server_.address(); }

 private:
  explicit HttpFront(Handler handler);
  void OnRequest(std::shared_ptr<http::Exchange> exchange) override;

  const Handler handler_;
  http::HttpServer server_;
  std::thread thread_;
};

// Copies the parts of a request that the quota API reads.
HttpApiRequest ToQuotaRequest(const http::HttpRequest& request);

// Returns a handler that decides from the leases of `agent`, which must outlive it.
HttpFront::Handler MakeQuotaHandler(Agent& agent);

}  // namespace holdfast::agent
