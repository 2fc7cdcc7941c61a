// Parses the rate limit routes, which a server and an agent both serve:
//
//   POST /v1/allow {"pool": "api", "key": "ann", "cost": 1}    for programs
//   GET  /v1/check?pool=api&key_from=address                   for reverse proxies
//   GET  /v1/check/headers, with X-Holdfast-Pool: api          for proxies that set headers
//
// A proxy forwards the headers of its own client, and may forward its query too. So /v1/check reads
// either the query or the X-Holdfast headers, and refuses a request that names a pool in both.
// /v1/check/headers never reads the query.
// docs/reference/agent-api.md lists the parameters.
#pragma once

#include <array>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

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
  limits::Price price{};
  // Empty if the request names none.
  std::string name_space{};
  // Whether the request is for /v1/check, whose decisions have no body.
  bool from_proxy = false;
  // The status that the proxy has chosen for refusals.
  std::optional<int> refusal_status{};
};

// Parses a request for one of these paths. For an invalid one it returns the response to send.
std::variant<LimitRequest, HttpResponse> ParseLimitRequest(const HttpRequest& request);

}  // namespace holdfast::http
