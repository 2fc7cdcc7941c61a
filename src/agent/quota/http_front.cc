// Connects the agent's quota API to the shared HTTP server.
#include "agent/quota/http_front.h"

#include <cstddef>
#include <utility>

#include <pthread.h>

#include "common/http/problem.h"
#include "common/http/request_origin.h"
#include "common/net/listen.h"
#include "service/front/http/limit_request.h"

namespace holdfast::agent {
namespace {

constexpr http::ListenerOptions kListenerOptions{.priority = net::Priority::kHigh,
                                                 .evict_idle = false};
constexpr http::ServerOptions kServerOptions{.max_body_bytes = std::size_t{4} << 10U,
                                             .send_timeout = Seconds(10),
                                             .always_linger = true,
                                             .linger_timeout = Seconds(1)};

}  // namespace

Result<std::unique_ptr<HttpFront>> HttpFront::Start(const std::string& listen,
                                                    http::AsyncHandler handler) {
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

HttpFront::HttpFront(http::AsyncHandler handler)
    : handler_(std::move(handler)), server_(kServerOptions, {kListenerOptions}) {}

HttpFront::~HttpFront() {
  if (thread_.joinable()) {
    server_.Stop(Duration::zero());
    thread_.join();
  }
}

void HttpFront::OnRequest(std::shared_ptr<http::Exchange> exchange) {
  const http::HttpRequest& request = exchange->request();
  using enum http::SiteRules::Route;
  if (const auto refusal = http::RefuseOtherSite(
          request, {.route = http::IsCheckPath(request.path()) ? kForProxies : kApi,
                    .is_loopback = net::IsLoopback(server_.address()),
                    .port = server_.port()})) {
    return exchange->Respond(http::ProblemResponse(refusal->error, refusal->status));
  }
  const std::uint64_t id = next_id_++;
  OpenRequest& open = open_requests_[id];
  open.exchange = std::move(exchange);
  handler_(open.exchange->request(), open.response.Setter());
  RespondOrWait(id);
}

void HttpFront::RespondOrWait(std::uint64_t id) {
  OpenRequest& open = open_requests_.at(id);
  const auto wake = [this, id] { server_.Post([this, id] { RespondOrWait(id); }); };
  if (auto response = open.response.TakeOrWait([&wake] { return wake; })) {
    open.exchange->Respond(std::move(*response));
    open_requests_.erase(id);
  }
}

}  // namespace holdfast::agent
