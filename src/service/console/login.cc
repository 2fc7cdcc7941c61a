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

// Each port has its own cookie, so that logins to several servers on one host do not replace each
// other.
std::string CookieName(const http::HttpRequest& request) {
  const std::string_view host = request.Field("host");
  const std::size_t before_digits = host.find_last_not_of("0123456789");
  const bool has_port = before_digits != std::string_view::npos && host[before_digits] == ':';
  return "holdfast_console_" + std::string(has_port ? host.substr(before_digits + 1) : "");
}

std::string CookieField(const http::HttpRequest& request, const std::string& value) {
  return CookieName(request) + "=" + value + "; Path=/v1; HttpOnly; SameSite=Strict";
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
  // Behind a proxy that terminates TLS, only the browser's Origin shows that it is in use.
  const bool is_secure = over_tls || request.Field("origin").starts_with("https://");
  http::HttpResponse response =
      http::JsonResponse(R"({"key":")" + absl::WebSafeBase64Escape(key) + R"("})");
  response.AddField("Set-Cookie",
                    CookieField(request, absl::WebSafeBase64Escape(ApplyKey(authorization, key))) +
                        (is_secure ? "; Secure" : ""));
  return response;
}

http::HttpResponse LogOut(const http::HttpRequest& request) {
  http::HttpResponse response = http::JsonResponse("{}");
  response.AddField("Set-Cookie", CookieField(request, "") + "; Max-Age=0");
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
