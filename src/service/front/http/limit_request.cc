// Reads the prices of a proxy's request from its query or its headers.
#include "service/front/http/limit_request.h"

#include <algorithm>
#include <array>
#include <utility>

#include "common/base/check.h"
#include "common/base/limit_key.h"
#include "common/base/rate_limit_headers.h"
#include "common/base/text.h"
#include "common/http/problem.h"
#include "common/json/reader/reader.h"
#include "service/front/http/client_address.h"
#include "service/front/http/limit_body.h"
#include "service/front/http/limit_response.h"

namespace holdfast::http {
namespace {

// The fields of a request as text. An empty one has its default.
struct CheckFields {
  // A list of pools with their options, such as "users;hash_key,site;no_key".
  std::string pools{};
  char separator = ',';
  std::string key{};
  std::string cost{};
  std::string action{};
};

// Adds the price for one entry of the list of pools.
Status AddPrice(std::string_view entry, const CheckFields& fields, LimitRequest& request) {
  const std::size_t name_end = std::min(entry.find(';'), entry.size());
  const std::string_view option = entry.substr(name_end);
  std::string key = option == ";no_key" ? "" : fields.key;
  if (option == ";hash_key") {
    key = key.empty() ? key : HashedKey(key);
  } else if (!option.empty() && option != ";no_key") {
    return InvalidArgument("pool", "NAME, NAME;hash_key or NAME;no_key",
                           "the pool has an unknown option");
  }
  Result<limits::Price> price =
      limits::ParsePrice(entry.substr(0, name_end), key, fields.cost, fields.action);
  if (!price.ok()) {
    return price.error();
  }
  // Browsers, crawlers and proxies send and repeat a GET without anyone's intention.
  if (price->action == core::TakeAction::kRefund || price->action == core::TakeAction::kReset) {
    return InvalidArgument("action", "take, check or charge",
                           "a refund or a reset needs POST /v1/allow");
  }
  if (std::ranges::count(request.prices, price->pool, &limits::Price::pool) > 0) {
    return InvalidArgument("pool", "each pool once", "the pool " + price->pool + " is given twice");
  }
  request.prices.push_back(std::move(*price));
  return {};
}

Status ReadPrices(const CheckFields& fields, LimitRequest& request) {
  const auto count =
      static_cast<std::size_t>(std::ranges::count(fields.pools, fields.separator)) + 1;
  if (count > kRateLimitItemsMax) {
    return InvalidArgument("pool", "at most " + std::to_string(kRateLimitItemsMax) + " pools",
                           "the request names too many pools");
  }
  for (std::string_view rest = fields.pools; request.prices.size() < count;) {
    if (Status added = AddPrice(CutAt(rest, fields.separator), fields, request); !added.ok()) {
      return added;
    }
  }
  return {};
}

// Turns "?pool=a&pool=b" into "?pool=a,b". A pool that follows any other parameter remains a
// repetition and thus an error, because it may be part of a query that the proxy has appended for
// its client.
std::string JoinLeadingPools(std::string target) {
  constexpr std::string_view kFirst = "?pool=";
  constexpr std::string_view kNext = "&pool=";
  if (std::string_view(target).substr(kCheckPath.size()).starts_with(kFirst)) {
    for (std::size_t at = target.find('&');
         at != std::string::npos && target.compare(at, kNext.size(), kNext) == 0;
         at = target.find('&', at)) {
      target.replace(at, kNext.size(), ",");
    }
  }
  return target;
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

Status ReadRefusalStatus(std::string_view text, LimitRequest& request) {
  const std::string status(CutAt(text, ','));
  if ((status != "401" && status != "403" && status != "429") ||
      (!text.empty() && Trim(text) != "503")) {
    return InvalidArgument("refuse", "401, 403 or 429, optionally followed by \",503\"",
                           "refuse must be a status such as 429, or a pair such as 429,503");
  }
  request.refusal_status = std::stoi(status);
  request.wants_503 = !text.empty();
  return {};
}

Status ReadCheckHeaders(const HttpRequest& http, LimitRequest& request) {
  const Result<std::string> pool = SingleHeader(http, "X-Holdfast-Pool", kConflictField);
  const Result<std::string> key = SingleHeader(http, "X-Holdfast-Key", "key");
  const Result<std::string> cost = SingleHeader(http, "X-Holdfast-Cost", kConflictField);
  if (!pool.ok() || !key.ok() || !cost.ok()) {
    return !pool.ok() ? pool.error() : !key.ok() ? key.error() : cost.error();
  }
  // A proxy that merges its header with its client's puts a comma between them, so a comma must not
  // separate pools here.
  if (pool->find(',') != std::string::npos) {
    return InvalidArgument("pool", "pools that are separated by spaces",
                           "the header X-Holdfast-Pool contains a comma");
  }
  return ReadPrices({.pools = *pool, .separator = ' ', .key = *key, .cost = *cost}, request);
}

Status ReadHeadersOnly(const HttpRequest& http, LimitRequest& request) {
  const std::string refuse(http.Field("x-holdfast-refuse"));
  const Status status = refuse.empty() ? Status() : ReadRefusalStatus(refuse, request);
  return status.ok() ? ReadCheckHeaders(http, request) : status;
}

Status ReadCheckRequest(const HttpRequest& http, LimitRequest& request) {
  const Result<std::string> text = QueryToJson(JoinLeadingPools(http.target));
  if (!text.ok()) {
    return text.error().field == "pool"
               ? InvalidArgument("pool", "once, or repeated at the start of the query",
                                 "the parameter pool is given twice; write pool=a,b")
               : text.error();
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
  // Ignoring this like other unknown parameters would store the secret that it was to protect.
  if (query.Has("hash_key")) {
    return InvalidArgument("hash_key", "an option of the pool",
                           "hash_key is not a parameter; write pool=NAME;hash_key");
  }
  const Result<std::string> key = KeyOfQuery(http, query);
  if (!key.ok()) {
    return key.error();
  }
  request.name_space = query.Get("namespace");
  return ReadPrices({.pools = query.Get("pool"),
                     .key = *key,
                     .cost = query.Get("cost"),
                     .action = query.Get("action")},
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
