// Reads the pool, key, cost and action of a rate limit request from its body, query or headers.
#include "service/front/http/limit_request.h"

#include <algorithm>
#include <array>
#include <map>
#include <utility>

#include "common/base/check.h"
#include "common/base/text.h"
#include "common/http/problem.h"
#include "common/json/reader/reader.h"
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

Status ReadAllowMember(const json::JsonMember& member, LimitFields& fields) {
  const std::string& name = member.name;
  const auto* text = member.value.As<std::string>();
  const auto* number = member.value.As<json::JsonNumber>();
  const char* type = "a string";
  std::string* field = nullptr;
  if (name == "pool") {
    field = &fields.pool;
  } else if (name == "action") {
    field = &fields.action;
  } else if (name == "namespace") {
    field = &fields.name_space;
  } else if (name == "key") {
    field = &fields.key;
    type = "a string, or an integer of at most 64 bits";
    // The parser rounds any other number, so two keys could end up in one bucket.
    if (number != nullptr && number->text.find_first_of(".e") == std::string::npos) {
      text = &number->text;
    }
  } else if (name == "cost") {
    field = &fields.cost;
    type = "a number";
    text = number == nullptr ? nullptr : &number->text;
  } else {
    return InvalidArgument(
        "body", "only the fields pool, key, cost, action and namespace",
        "the body has an unknown field" + (name.size() <= kEchoedNameMax ? ": " + name : ""));
  }
  if (text == nullptr) {
    return InvalidArgument(name, type, "the " + name + " has the wrong type");
  }
  *field = *text;
  return {};
}

Status ReadAllowBody(std::string_view body, LimitRequest& request) {
  // A client in C may send the zero byte that ends its string.
  const Result<json::Json> parsed = json::ParseJsonLeniently(body.substr(0, body.find('\0')));
  const auto* object = parsed.ok() ? parsed->As<json::JsonObject>() : nullptr;
  if (object == nullptr) {
    return InvalidArgument("body", "a JSON object", "the body is not a JSON object");
  }
  // The last member of each name counts, and errors are reported in the order of the names.
  std::map<std::string_view, const json::JsonMember*> members;
  for (const json::JsonMember& member : object->members) {
    members[member.name] = &member;
  }
  LimitFields fields;
  for (const auto& [name, member] : members) {
    if (Status status = ReadAllowMember(*member, fields); !status.ok()) {
      return status;
    }
  }
  return ReadLimitFields(fields, request);
}

// The parameters of a query string, all of which are strings.
class CheckQuery {
 public:
  // `text` is a result of QueryToJson.
  explicit CheckQuery(std::string_view text)
      : object_(std::get<json::JsonObject>(std::move(json::ParseJson(text)->data))) {}

  bool Has(std::string_view name) const { return object_.Find(name) != nullptr; }
  std::string Get(std::string_view name, const char* fallback = "") const {
    const json::Json* value = object_.Find(name);
    return value == nullptr ? fallback : std::get<std::string>(value->data);
  }

 private:
  json::JsonObject object_;
};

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
Result<std::string> KeyOfQuery(const HttpRequest& request, const CheckQuery& query) {
  const std::array sources = {query.Has("key"), query.Has("key_header"), query.Has("key_from")};
  if (std::ranges::count(sources, true) > 1) {
    return InvalidArgument("query", "one of key, key_header and key_from",
                           "the query names several sources of the key");
  }
  if (query.Has("key_header")) {
    const std::string header = query.Get("key_header");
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
  if (query.Has("key_from")) {
    if (query.Get("key_from") != "address") {
      return InvalidArgument("key_from", "address", "key_from must be address");
    }
    const std::string proxies = query.Get("proxies", "1");
    if (proxies.size() != 1 || proxies[0] < '0' || proxies[0] > '9') {
      return InvalidArgument("proxies", "0 to 9", "proxies must be a number from 0 to 9");
    }
    return ClientAddressKey(request, static_cast<std::size_t>(proxies[0] - '0'));
  }
  return query.Get("key");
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
  const CheckQuery query(*text);
  if (query.Has("refuse")) {
    if (Status status = ReadRefusalStatus(query.Get("refuse"), request); !status.ok()) {
      return status;
    }
  }
  if (!query.Has("pool")) {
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
  return ReadLimitFields({.pool = query.Get("pool"),
                          .key = *key,
                          .cost = query.Get("cost"),
                          .action = query.Get("action"),
                          .name_space = query.Get("namespace")},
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
