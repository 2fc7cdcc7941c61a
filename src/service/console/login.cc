#include "service/console/login.h"

#include <algorithm>
#include <functional>

#include "absl/strings/escaping.h"
#include "common/base/id.h"
#include "common/base/text.h"
#include "common/http/problem.h"

namespace holdfast::console {
namespace {

// Browsers drop a cookie of more than 4096 bytes.
constexpr std::size_t kAuthorizationBytesMax = 2048;
// Browsers ignore a longer attribute of a cookie.
constexpr std::size_t kCookiePathBytesMax = 1024;

// Where the browser sees the server.
struct BaseUrl {
  bool is_https = false;
  std::string_view host;
  std::string_view path;
};

BaseUrl ReadBaseUrl(const http::HttpRequest& request) {
  std::string_view url = request.Field("holdfast-console-base");
  if (url.empty()) {  // The header is optional for callers other than the page.
    return {request.Field("origin").starts_with("https://"), request.Field("host"), "/"};
  }
  const bool is_https = url.starts_with("https://");
  if (!is_https && !url.starts_with("http://")) {
    return {};
  }
  url.remove_prefix(url.find("//") + 2);
  const std::size_t slash = std::min(url.find('/'), url.size());
  return {is_https, url.substr(0, slash), url.substr(slash)};
}

// Each port has its own cookie, so that logins to several servers on one host do not replace each
// other. Servers below different paths are kept apart by the cookie's path.
std::string CookieName(const http::HttpRequest& request) {
  const std::string_view host = ReadBaseUrl(request).host;
  const std::size_t before_digits = host.find_last_not_of("0123456789");
  const bool has_port = before_digits != std::string_view::npos && host[before_digits] == ':';
  return "holdfast_console_" + std::string(has_port ? host.substr(before_digits + 1) : "");
}

// Returns the value of a Set-Cookie header. The browser sends the cookie only to the API.
Result<std::string> CookieField(const http::HttpRequest& request, const std::string& value) {
  const std::string_view base = ReadBaseUrl(request).path;
  const std::string path = std::string(base) + "v1";
  if (!base.ends_with('/') || path.size() > kCookiePathBytesMax ||
      std::any_of(path.begin(), path.end(),
                  [](char c) { return c <= ' ' || c > '~' || c == ';'; })) {
    return InvalidArgument(
        "holdfast-console-base", "an HTTP URL that ends with a slash, without spaces or semicolons",
        "a cookie cannot be limited to the path at which the console was opened");
  }
  return CookieName(request) + "=" + value + "; Path=" + path + "; HttpOnly; SameSite=Strict";
}

std::string FindCookie(const http::HttpRequest& request) {
  const std::string name = CookieName(request);
  for (std::string_view cookies = request.Field("cookie"); !cookies.empty();) {
    std::string_view value = Trim(CutAt(cookies, ';'));
    if (CutAt(value, '=') == name) {
      return std::string(value);
    }
  }
  return {};
}

std::string RandomKey(std::size_t size) {
  std::string key;
  while (key.size() < size) {
    const Id128 random = RandomId();
    key.append(random.begin(), random.end());
  }
  key.resize(size);
  return key;
}

// The key is a one-time pad: it is as long as the text, and is used for no other.
std::string ApplyKey(std::string text, const std::string& key) {
  std::transform(text.begin(), text.end(), key.begin(), text.begin(), std::bit_xor<char>());
  return text;
}

}  // namespace

http::HttpResponse LogIn(const http::HttpRequest& request, bool over_tls) {
  const std::string authorization(request.Field("authorization"));
  if (authorization.empty() || authorization.size() > kAuthorizationBytesMax) {
    return http::ProblemResponse(InvalidArgument(
        "authorization", "1 to " + std::to_string(kAuthorizationBytesMax) + " bytes",
        authorization.empty() ? "a login needs a token" : "the token is too long for a cookie"));
  }
  const std::string key = RandomKey(authorization.size());
  const Result<std::string> cookie =
      CookieField(request, absl::WebSafeBase64Escape(ApplyKey(authorization, key)));
  if (!cookie.ok()) {
    return http::ProblemResponse(cookie.error());
  }
  // A proxy may end TLS, or begin it. What counts is the browser's own connection.
  const bool is_secure =
      ReadBaseUrl(request).is_https || (over_tls && request.Field("holdfast-console-base").empty());
  http::HttpResponse response =
      http::JsonResponse(R"({"key":")" + absl::WebSafeBase64Escape(key) + R"("})");
  response.AddField("Set-Cookie", *cookie + (is_secure ? "; Secure" : ""));
  return response;
}

http::HttpResponse LogOut(const http::HttpRequest& request) {
  const Result<std::string> cookie = CookieField(request, "");
  if (!cookie.ok()) {
    return http::ProblemResponse(cookie.error());
  }
  http::HttpResponse response = http::JsonResponse("{}");
  response.AddField("Set-Cookie", *cookie + "; Max-Age=0");
  return response;
}

std::string AuthorizationOfLogin(const http::HttpRequest& request) {
  const std::string encoded_key(request.Field("holdfast-console-key"));
  std::string key;
  std::string masked;
  if (encoded_key.empty() || !absl::WebSafeBase64Unescape(encoded_key, &key) ||
      !absl::WebSafeBase64Unescape(FindCookie(request), &masked) || masked.size() != key.size()) {
    return {};
  }
  return ApplyKey(masked, key);
}

}  // namespace holdfast::console
