// Parses the rate limit routes, which a server and an agent both serve:
//
//   POST /v1/allow {"pool": "api", "key": "ann", "cost": 1}    for programs
//   GET  /v1/check?pool=api&key_from=address                   for reverse proxies
//   GET  /v1/check/headers, with X-Holdfast-Pool: api          for proxies that set headers
//
// A proxy forwards the headers of its own client, and may forward its query too. So /v1/check reads
// either the query or the X-Holdfast headers, and refuses a request that names a pool in both.
// /v1/check/headers never reads the query. A client could also send any parameter or header that an
// existing proxy configuration does not know, so a new option must be part of an existing value.
// docs/reference/agent-api.md lists the parameters.
#pragma once

#include <array>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "common/http/http_request.h"
#include "common/http/http_response.h"
#include "service/limits/price.h"

namespace holdfast::http {

inline constexpr std::string_view kAllowPath = "/v1/allow";
inline constexpr std::string_view kCheckPath = "/v1/check";
inline constexpr std::string_view kCheckHeadersPath = "/v1/check/headers";
inline constexpr std::array kLimitPaths = {kAllowPath, kCheckPath, kCheckHeadersPath};

// Returns whether the path is one of those for reverse proxies.
inline bool IsCheckPath(std::string_view path) {
  return path == kCheckPath || path == kCheckHeadersPath;
}
inline bool IsLimitPath(std::string_view path) {
  return path == kAllowPath || IsCheckPath(path);
}

// The field of the error for X-Holdfast headers that are repeated, or that contradict the query.
inline constexpr const char* kConflictField = "headers";

struct LimitRequest {
  // The 1 to limits::kPricesMax prices, which are paid entirely or not at all.
  std::vector<limits::Price> prices{};
  // Empty if the request names none.
  std::string name_space{};
  // Whether the body has `prices`, so that the response has `results`.
  bool lists_prices = false;
  // Whether the request is for /v1/check, whose decisions have no body.
  bool from_proxy = false;
  // The status that the proxy has chosen for refusals.
  std::optional<int> refusal_status{};
  // Whether the proxy wants 503 instead of that status for an outage or an unknown pool.
  bool wants_503 = false;
};

// Parses a request for one of these paths. For an invalid one it returns the response to send.
std::variant<LimitRequest, HttpResponse> ParseLimitRequest(const HttpRequest& request);

}  // namespace holdfast::http
