// Routes and validates the HTTP requests to a quota agent.
#include "agent/quota/http_api.h"

#include <utility>

#include <nlohmann/json.hpp>

#include "agent/quota/limit_response.h"
#include "common/http/http_request.h"
#include "common/http/monitoring.h"
#include "common/http/problem.h"
#include "service/core/checks.h"

namespace holdfast::agent {
namespace {

using http::HttpResponse;
using http::ProblemResponse;

Result<TokenRequest> ParseAllowBody(const std::string& body) {
  const nlohmann::json json = nlohmann::json::parse(body, nullptr, /*allow_exceptions=*/false);
  if (!json.is_object()) {
    return InvalidArgument("body", "a JSON object", "the body is not a JSON object");
  }
  for (const auto& [key, value] : json.items()) {
    const bool known = key == "pool" || key == "cost";
    if (!known) {
      return InvalidArgument("body", "only the fields pool and cost",
                             "the body has an unknown field");
    }
    if (key == "pool" ? !value.is_string() : !value.is_number()) {
      return InvalidArgument(key, key == "pool" ? "a string" : "a number",
                             "the " + key + " has the wrong type");
    }
  }
  return ParseTokenRequest(json.value("pool", ""),
                           json.contains("cost") ? json["cost"].dump() : "");
}

struct CheckRequest {
  TokenRequest wanted;
  int refusal = 429;  // The HTTP status of a refusal.
};

Result<CheckRequest> ParseCheckRequest(const HttpApiRequest& request) {
  const Result<std::string> query = http::QueryToJson(request.target);
  if (!query.ok()) {
    return query.error();
  }
  const auto parameters = nlohmann::json::parse(*query);
  const Result<TokenRequest> wanted =
      parameters.contains("pool")
          ? ParseTokenRequest(parameters["pool"], parameters.value("cost", ""))
          : ParseTokenRequest(request.pool_header, request.cost_header);
  if (!wanted.ok()) {
    return wanted.error();
  }
  const std::string refusal = parameters.value("refuse", "429");
  if (refusal != "401" && refusal != "403" && refusal != "429") {
    return InvalidArgument("refuse", "401, 403 or 429", "refuse must be 401, 403 or 429");
  }
  return CheckRequest{*wanted, std::stoi(refusal)};
}

HttpResponse WrongMethod(const char* path, const char* allowed) {
  HttpResponse response = ProblemResponse(
      InvalidArgument("method", allowed, std::string(path) + " accepts only " + allowed), 405);
  response.AddField("Allow", allowed);
  return response;
}

HttpResponse HandleHttpAllow(const HttpApiRequest& request, const DecideFunction& decide) {
  if (request.method != "POST") {
    return WrongMethod("/v1/allow", "POST");
  }
  // This also keeps web pages out, since a browser needs a CORS preflight to send this type.
  if (!http::IsJson(request.content_type)) {
    return ProblemResponse(
        InvalidArgument("content-type", "application/json", "the body must be application/json"),
        415);
  }
  const Result<TokenRequest> wanted = ParseAllowBody(request.body);
  return wanted.ok() ? decide(wanted->pool, wanted->cost) : ProblemResponse(wanted.error());
}

// Handles /v1/check. Many proxies treat any status other than 2xx, 401, 403 and 429 as their own
// failure, and some then admit everyone. So every refusal gets the same status.
HttpResponse HandleHttpCheck(const HttpApiRequest& request, const DecideFunction& decide) {
  if (request.method != "GET") {
    return WrongMethod("/v1/check", "GET");
  }
  const Result<CheckRequest> parsed = ParseCheckRequest(request);
  if (!parsed.ok()) {
    return ProblemResponse(parsed.error());
  }
  HttpResponse response = decide(parsed->wanted.pool, parsed->wanted.cost);
  if (response.status != 400) {
    response.status = response.status == 200 ? 200 : parsed->refusal;
    response.content_type = "text/plain";
    response.body.clear();
  }
  return response;
}

}  // namespace

Result<TokenRequest> ParseTokenRequest(const std::string& pool, const std::string& cost) {
  if (const Status valid = core::ValidateResource(pool); !valid.ok()) {
    return InvalidArgument("pool", valid.error().limit, "the pool name is not valid");
  }
  const Result<MilliTokens> tokens = cost.empty() ? kOneToken : ParseCost(cost);
  return tokens.ok() ? Result<TokenRequest>(TokenRequest{pool, *tokens}) : tokens.error();
}

HttpResponse HandleHttpApiRequest(const HttpApiRequest& request, const DecideFunction& decide,
                                  const MetricsFunction& metrics) {
  const std::string_view path = http::PathOf(request.target);
  if (path == "/v1/allow") {
    return HandleHttpAllow(request, decide);
  }
  if (path == "/v1/check") {
    return HandleHttpCheck(request, decide);
  }
  if (path == http::kMetricsPath) {
    return request.method == "GET" ? http::MetricsResponse(metrics())
                                   : WrongMethod("/metrics", "GET");
  }
  if (path == http::kHealthPath) {
    return request.method == "GET" ? http::HealthResponse() : WrongMethod("/healthz", "GET");
  }
  if (path == http::kReadinessPath) {
    return request.method == "GET" ? http::ReadinessResponse({}) : WrongMethod("/readyz", "GET");
  }
  return ProblemResponse(
      {ErrorCode::kNotFound,
       "unknown path: the agent serves /v1/allow, /v1/check, /healthz, /readyz and /metrics",
       {},
       {}});
}

}  // namespace holdfast::agent
