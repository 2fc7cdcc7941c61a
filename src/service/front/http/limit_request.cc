// Reads the pool, key, cost and action of a rate limit request from its body, query or headers.
#include "service/front/http/limit_request.h"

#include <algorithm>
#include <utility>

#include <nlohmann/json.hpp>

#include "common/base/check.h"
#include "common/base/text.h"
#include "common/http/problem.h"
#include "service/front/http/client_address.h"
#include "service/front/http/limit_response.h"

namespace holdfast::http {
namespace {

// An error repeats the name of an unknown field only up to this length.
constexpr std::size_t kEchoedNameMax = 64;

// The fields of a request as text. An empty one has its default.
struct LimitFields {
  std::string pool{};
  std::string key{};
  std::string cost{};
  std::string action{};
  std::string name_space{};
};

Status ReadLimitFields(const LimitFields& fields, LimitRequest& request) {
  const Result<MilliTokens> cost = fields.cost.empty() ? kOneToken : limits::ParseCost(fields.cost);
  const Result<core::TakeAction> action =
      fields.action.empty() ? core::TakeAction::kTake : limits::ParseAction(fields.action);
  Result<limits::Price> price =
      limits::MakePrice(fields.pool, fields.key, kOneToken, core::TakeAction::kTake);
  if (!price.ok() || !cost.ok() || !action.ok()) {
    return !price.ok() ? price.error() : !cost.ok() ? cost.error() : action.error();
  }
  // Browsers, crawlers and proxies send and repeat a GET without anyone's intention.
  if (request.from_proxy &&
      (*action == core::TakeAction::kRefund || *action == core::TakeAction::kReset)) {
    return InvalidArgument("action", "take, check or charge",
                           "a refund or a reset needs POST /v1/allow");
  }
  request.price = std::move(*price);
  request.price.cost = *cost;
  request.price.action = *action;
  request.name_space = fields.name_space;
  return {};
}

Status ReadAllowBody(const std::string& body, LimitRequest& request) {
  const nlohmann::json json = nlohmann::json::parse(body, nullptr, /*allow_exceptions=*/false);
  if (!json.is_object()) {
    return InvalidArgument("body", "a JSON object", "the body is not a JSON object");
  }
  LimitFields fields;
  for (const auto& [name, value] : json.items()) {
    const char* type = "a string";
    bool has_type = value.is_string();
    std::string* field = nullptr;
    if (name == "pool") {
      field = &fields.pool;
    } else if (name == "action") {
      field = &fields.action;
    } else if (name == "namespace") {
      field = &fields.name_space;
    } else if (name == "key") {
      // The parser rounds any other number, so two keys could end up in one bucket.
      field = &fields.key;
      type = "a string, or an integer of at most 64 bits";
      has_type = has_type || value.is_number_integer();
    } else if (name == "cost") {
      field = &fields.cost;
      type = "a number";
      has_type = value.is_number();
    } else {
      return InvalidArgument(
          "body", "only the fields pool, key, cost, action and namespace",
          "the body has an unknown field" + (name.size() <= kEchoedNameMax ? ": " + name : ""));
    }
    if (!has_type) {
      return InvalidArgument(name, type, "the " + name + " has the wrong type");
    }
    *field = value.is_string() ? value.get<std::string>() : value.dump();
  }
  return ReadLimitFields(fields, request);
}

// A repeated header is an error. Otherwise a client could show one value to the limit and another
// to the application.
Result<std::string> SingleHeader(const HttpRequest& request, const std::string& header,
                                 const char* field) {
  const std::string name = Lower(header);
  if (std::ranges::count(request.fields, name, &std::pair<std::string, std::string>::first) > 1) {
    return InvalidArgument(field, "one header " + header, "the header " + header + " is repeated");
  }
  return std::string(request.Field(name));
}

// Returns the key that the query contains or points to. It is empty if the query asks for none.
Result<std::string> KeyOfQuery(const HttpRequest& request, const nlohmann::json& query) {
  if (query.count("key") + query.count("key_header") + query.count("key_from") > 1) {
    return InvalidArgument("query", "one of key, key_header and key_from",
                           "the query names several sources of the key");
  }
  if (query.contains("key_header")) {
    const std::string header = query["key_header"];
    if (header.empty()) {
      return InvalidArgument("key_header", "the name of a header", "key_header is empty");
    }
    Result<std::string> key = SingleHeader(request, header, "key");
    if (key.ok() && key->empty()) {
      return InvalidArgument("key", "a value in the header " + header,
                             "the request has no header " + header);
    }
    return key;
  }
  if (query.contains("key_from")) {
    if (query["key_from"] != "address") {
      return InvalidArgument("key_from", "address", "key_from must be address");
    }
    const std::string proxies = query.value("proxies", "1");
    if (proxies.size() != 1 || proxies[0] < '0' || proxies[0] > '9') {
      return InvalidArgument("proxies", "0 to 9", "proxies must be a number from 0 to 9");
    }
    return ClientAddressKey(request, static_cast<std::size_t>(proxies[0] - '0'));
  }
  return query.value("key", "");
}

Status ReadRefusalStatus(const std::string& status, LimitRequest& request) {
  if (status != "401" && status != "403" && status != "429") {
    return InvalidArgument("refuse", "401, 403 or 429", "refuse must be 401, 403 or 429");
  }
  request.refusal_status = std::stoi(status);
  return {};
}

Status ReadCheckHeaders(const HttpRequest& http, LimitRequest& request) {
  const Result<std::string> pool = SingleHeader(http, "X-Holdfast-Pool", kConflictField);
  const Result<std::string> key = SingleHeader(http, "X-Holdfast-Key", "key");
  const Result<std::string> cost = SingleHeader(http, "X-Holdfast-Cost", kConflictField);
  if (!pool.ok() || !key.ok() || !cost.ok()) {
    return !pool.ok() ? pool.error() : !key.ok() ? key.error() : cost.error();
  }
  return ReadLimitFields({.pool = *pool, .key = *key, .cost = *cost}, request);
}

Status ReadHeadersOnly(const HttpRequest& http, LimitRequest& request) {
  const std::string refuse(http.Field("x-holdfast-refuse"));
  const Status status = refuse.empty() ? Status() : ReadRefusalStatus(refuse, request);
  return status.ok() ? ReadCheckHeaders(http, request) : status;
}

Status ReadCheckRequest(const HttpRequest& http, LimitRequest& request) {
  const Result<std::string> text = QueryToJson(http.target);
  if (!text.ok()) {
    return text.error();
  }
  const auto query = nlohmann::json::parse(*text);
  if (query.contains("refuse")) {
    if (Status status = ReadRefusalStatus(query["refuse"], request); !status.ok()) {
      return status;
    }
  }
  if (!query.contains("pool")) {
    return ReadCheckHeaders(http, request);
  }
  // One of the two comes from the proxy's client, and nothing tells which.
  if (std::ranges::any_of(http.fields, [](const auto& field) {
        return field.first == "x-holdfast-pool" && !field.second.empty();
      })) {
    return InvalidArgument(
        kConflictField, "a pool in either the query or X-Holdfast-Pool",
        "both the query and the header X-Holdfast-Pool name a pool; a proxy that "
        "sets the header should call /v1/check/headers");
  }
  const Result<std::string> key = KeyOfQuery(http, query);
  if (!key.ok()) {
    return key.error();
  }
  return ReadLimitFields({.pool = query["pool"],
                          .key = *key,
                          .cost = query.value("cost", ""),
                          .action = query.value("action", ""),
                          .name_space = query.value("namespace", "")},
                         request);
}

}  // namespace

std::variant<LimitRequest, HttpResponse> ParseLimitRequest(const HttpRequest& request) {
  HF_CHECK(IsLimitPath(request.path()), "the request is for a rate limit route");
  LimitRequest parsed{.from_proxy = IsCheckPath(request.path())};
  if (const char* method = parsed.from_proxy ? "GET" : "POST"; request.method != method) {
    return WrongMethodResponse(request.path(), method);
  }
  // This also keeps web pages out, since a browser needs a CORS preflight to send this type.
  if (!parsed.from_proxy && !IsJson(request.Field("content-type"))) {
    return NotJsonResponse();
  }
  const Status read = !parsed.from_proxy             ? ReadAllowBody(request.body, parsed)
                      : request.path() == kCheckPath ? ReadCheckRequest(request, parsed)
                                                     : ReadHeadersOnly(request, parsed);
  if (!read.ok()) {
    return MakeLimitResponse(parsed, read.error());
  }
  return parsed;
}

}  // namespace holdfast::http
