// Connects the agent's quota API to the shared HTTP server.
#include "agent/quota/http_front.h"

#include <cstddef>
#include <random>
#include <utility>
#include <vector>

#include <pthread.h>

#include "agent/quota/limit_response.h"
#include "common/http/problem.h"

namespace holdfast::agent {
namespace {

constexpr http::ServerOptions kServerOptions{.priority = net::Priority::kHigh,
                                             .evict_idle = false,
                                             .max_body_bytes = std::size_t{4} << 10U,
                                             .idle_timeout = Seconds(60),
                                             .send_timeout = Seconds(10),
                                             .always_linger = true,
                                             .linger_timeout = Seconds(1)};

// Explains why the service will grant this agent no lease of the pool.
Error PoolNotFoundError(const std::string& pool, client::PoolAvailability why) {
  return why == client::PoolAvailability::kUnknownPool
             ? Error{ErrorCode::kNotFound,
                     "there is no pool " + pool + ": create it with `holdfast quota create`",
                     "pool", "an existing pool"}
             : Error{ErrorCode::kNotFound,
                     "the pool " + pool +
                         " does not include this agent's region: `holdfast quota get " + pool +
                         "` lists its regions",
                     "region", "a region of the pool"};
}

}  // namespace

Result<std::unique_ptr<HttpFront>> HttpFront::Start(const std::string& listen, Handler handler) {
  if (listen.find(':') == std::string::npos) {
    return InvalidArgument("http", "HOST:PORT", listen + " is not a valid listen address");
  }
  std::unique_ptr<HttpFront> started(new HttpFront(std::move(handler)));
  if (const Status listening = started->server_.Listen(listen); !listening.ok()) {
    return listening.error();
  }
  started->thread_ = std::thread([self = started.get()] {
    pthread_setname_np(pthread_self(), "agent http");
    self->server_.Run(*self);
  });
  return started;
}

HttpFront::HttpFront(Handler handler) : handler_(std::move(handler)), server_(kServerOptions) {}

HttpFront::~HttpFront() {
  if (thread_.joinable()) {
    server_.Stop(Duration::zero());
    thread_.join();
  }
}

void HttpFront::OnRequest(std::shared_ptr<http::Exchange> exchange) {
  exchange->Respond(handler_(ToQuotaRequest(exchange->request())));
}

HttpApiRequest ToQuotaRequest(const http::HttpRequest& request) {
  return {.method = request.method,
          .target = request.target,
          .content_type = std::string(request.Field("content-type")),
          .pool_header = std::string(request.Field("x-holdfast-pool")),
          .cost_header = std::string(request.Field("x-holdfast-cost")),
          .body = request.body};
}

HttpFront::Handler MakeQuotaHandler(Agent& agent) {
  const auto decide = [&agent](const std::string& pool, MilliTokens cost) {
    const Result<std::vector<TakeResult>> taken = agent.Take({{pool, cost}});
    if (!taken.ok()) {
      return http::ProblemResponse(taken.error());
    }
    const TakeResult& result = taken->front();
    if (!result.decision.admitted && result.availability != client::PoolAvailability::kAvailable) {
      return http::ProblemResponse(PoolNotFoundError(pool, result.availability));
    }
    // The jitter spreads the retries of clients that were refused at the same time.
    thread_local std::minstd_rand random{std::random_device{}()};
    const double jitter = std::uniform_real_distribution<double>(0, 1)(random);
    return MakeLimitResponse(result.decision, result.lease, jitter);
  };
  return [&agent, decide](const HttpApiRequest& request) {
    return HandleHttpApiRequest(request, decide, [&agent] { return agent.Metrics(); });
  };
}

}  // namespace holdfast::agent
