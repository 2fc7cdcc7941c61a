#include "agent/quota/questions.h"

#include <utility>

#include <nlohmann/json.hpp>

#include "agent/quota/limit_answer.h"
#include "common/http/http_request.h"
#include "common/http/monitoring.h"
#include "common/http/problem.h"
#include "service/core/checks.h"

namespace holdfast::agent {
namespace {

using http::HttpResponse;
using http::ProblemResponse;

Result<Wish> WishIn(const std::string& body) {
  const nlohmann::json json = nlohmann::json::parse(body, nullptr, /*allow_exceptions=*/false);
  if (!json.is_object()) {
    return InvalidArgument("body", "a JSON object", "the body is not a JSON object");
  }
  for (const auto& [key, value] : json.items()) {
    const bool known = key == "pool" || key == "cost";
    if (!known) {
      return InvalidArgument("body", "pool and cost", "the body has an unknown field");
    }
    if (key == "pool" ? !value.is_string() : !value.is_number()) {
      return InvalidArgument(key, key == "pool" ? "a text" : "a number",
                             "the " + key + " has the wrong type");
    }
  }
  return WishOf(json.value("pool", ""), json.contains("cost") ? json["cost"].dump() : "");
}

struct ProxyWish {
  Wish wish;
  int refusal = 429;  // the status
};

Result<ProxyWish> WishOfProxy(const Question& question) {
  const Result<std::string> query = http::QueryToJson(question.target);
  if (!query.ok()) {
    return query.error();
  }
  const auto parameters = nlohmann::json::parse(*query);
  const Result<Wish> wish = parameters.contains("pool")
                                ? WishOf(parameters["pool"], parameters.value("cost", ""))
                                : WishOf(question.pool_header, question.cost_header);
  if (!wish.ok()) {
    return wish.error();
  }
  const std::string refusal = parameters.value("refuse", "429");
  if (refusal != "401" && refusal != "403" && refusal != "429") {
    return InvalidArgument("refuse", "401, 403 or 429", "a refusal cannot have that status");
  }
  return ProxyWish{*wish, std::stoi(refusal)};
}

HttpResponse WrongMethod(const char* path, const char* allowed) {
  HttpResponse response = ProblemResponse(
      InvalidArgument("method", allowed, std::string(path) + " takes " + allowed), 405);
  response.AddField("Allow", allowed);
  return response;
}

HttpResponse AllowOverHttp(const Question& question, const Decide& decide) {
  if (question.method != "POST") {
    return WrongMethod("/v1/allow", "POST");
  }
  // Also keeps web pages out: a browser asks before it sends this type elsewhere.
  if (!http::IsJson(question.content_type)) {
    return ProblemResponse(
        InvalidArgument("content-type", "application/json", "the body must be application/json"),
        415);
  }
  const Result<Wish> wish = WishIn(question.body);
  return wish.ok() ? decide(wish->pool, wish->cost) : ProblemResponse(wish.error());
}

// Proxies know yes and no. For many anything but 2xx, 401, 403 and 429 is a failure of their own,
// and some let everybody in then.
HttpResponse Check(const Question& question, const Decide& decide) {
  if (question.method != "GET") {
    return WrongMethod("/v1/check", "GET");
  }
  const Result<ProxyWish> asked = WishOfProxy(question);
  if (!asked.ok()) {
    return ProblemResponse(asked.error());
  }
  HttpResponse response = decide(asked->wish.pool, asked->wish.cost);
  if (response.status != 400) {
    response.status = response.status == 200 ? 200 : asked->refusal;
    response.content_type = "text/plain";
    response.body.clear();
  }
  return response;
}

}  // namespace

Result<Wish> WishOf(const std::string& pool, const std::string& cost) {
  if (const Status valid = core::ValidateResource(pool); !valid.ok()) {
    return InvalidArgument("pool", valid.error().limit, "that is not the name of a pool");
  }
  const Result<MilliTokens> tokens = cost.empty() ? kOneToken : ParseCost(cost);
  return tokens.ok() ? Result<Wish>(Wish{pool, *tokens}) : tokens.error();
}

HttpResponse AnswerQuestion(const Question& question, const Decide& decide,
                            const Metrics& metrics) {
  const std::string_view path = http::PathOf(question.target);
  if (path == "/v1/allow") {
    return AllowOverHttp(question, decide);
  }
  if (path == "/v1/check") {
    return Check(question, decide);
  }
  if (path == http::kMetricsPath) {
    return question.method == "GET" ? http::MetricsResponse(metrics())
                                    : WrongMethod("/metrics", "GET");
  }
  if (path == http::kHealthPath) {
    return question.method == "GET" ? http::HealthResponse() : WrongMethod("/healthz", "GET");
  }
  if (path == http::kReadinessPath) {
    return question.method == "GET" ? http::ReadinessResponse({}) : WrongMethod("/readyz", "GET");
  }
  return ProblemResponse({ErrorCode::kNotFound,
                          "an agent has /v1/allow, /v1/check, /healthz, /readyz and /metrics",
                          {},
                          {}});
}

}  // namespace holdfast::agent
