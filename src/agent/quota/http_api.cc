// Routes the HTTP requests to an agent, and passes rate limit requests to its limiter.
#include "agent/quota/http_api.h"

#include <utility>
#include <variant>
#include <vector>

#include "common/base/clock.h"
#include "common/base/errors.h"
#include "common/http/monitoring.h"
#include "common/http/problem.h"
#include "service/front/http/limit_request.h"
#include "service/front/http/limit_response.h"

namespace holdfast::agent {
namespace {

// An HTTP request has no deadline. This one exceeds the timeout of any pool, which thus decides.
constexpr Duration kHttpDecisionTimeout = Seconds(60);

void DecideLimit(const HttpApi& api, const http::HttpRequest& request, http::Responder respond) {
  auto parsed = http::ParseLimitRequest(request);
  if (auto* rejection = std::get_if<http::HttpResponse>(&parsed)) {
    return respond(std::move(*rejection));
  }
  if (api.limiter == nullptr) {
    return respond(http::ProblemResponse(InvalidArgument(
        "region", "--region", "this agent does not serve quota: restart it with --region")));
  }
  auto& limit = std::get<http::LimitRequest>(parsed);
  if (!limit.name_space.empty() && limit.name_space != api.name_space) {
    return respond(http::ProblemResponse(
        InvalidArgument("namespace", api.name_space,
                        "an agent serves quota only in the namespace that it was started with")));
  }
  std::vector<limits::Price> prices = limit.prices;
  api.limiter->Decide(std::move(prices), BootNow() + kHttpDecisionTimeout,
                      [limit = std::move(limit), respond = std::move(respond)](
                          const Result<std::vector<limits::Decision>>& decisions) {
                        respond(http::MakeLimitResponse(limit, decisions));
                      });
}

http::HttpResponse Monitor(const HttpApi& api, const http::HttpRequest& request) {
  const std::string_view path = request.path();
  if (path != http::kMetricsPath && path != http::kHealthPath && path != http::kReadinessPath) {
    return http::ProblemResponse(
        NotFoundError("unknown path: the agent serves /v1/allow, /v1/check, /v1/check/headers, "
                      "/healthz, /readyz and /metrics"));
  }
  if (request.method != "GET") {
    return http::WrongMethodResponse(path, "GET");
  }
  if (path == http::kMetricsPath) {
    return http::MetricsResponse(api.metrics());
  }
  return path == http::kHealthPath ? http::HealthResponse(api.check_health())
                                   : http::ReadinessResponse(api.check_ready());
}

}  // namespace

http::AsyncHandler MakeHttpHandler(HttpApi api) {
  return [api = std::move(api)](const http::HttpRequest& request, http::Responder respond) {
    if (http::IsLimitPath(request.path())) {
      DecideLimit(api, request, std::move(respond));
    } else {
      respond(Monitor(api, request));
    }
  };
}

}  // namespace holdfast::agent
