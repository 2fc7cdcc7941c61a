#include "common/http/request_origin.h"

#include <algorithm>
#include <array>
#include <string_view>

#include <absl/strings/match.h>

#include "common/base/errors.h"
#include "common/net/listen.h"

namespace holdfast::http {
namespace {

constexpr auto kProxyFields = std::to_array<std::string_view>(
    {"forwarded", "via", "x-real-ip", "x-client-ip", "true-client-ip", "cf-connecting-ip"});
constexpr auto kProxyFieldPrefixes =
    std::to_array<std::string_view>({"x-forwarded-", "x-original-", "x-envoy-"});

bool IsProxyField(std::string_view name) {
  const auto equals = [name](std::string_view known) {
    return absl::EqualsIgnoreCase({name.data(), name.size()}, {known.data(), known.size()});
  };
  const auto starts = [name](std::string_view known) {
    return absl::StartsWithIgnoreCase({name.data(), name.size()}, {known.data(), known.size()});
  };
  return std::ranges::any_of(kProxyFields, equals) ||
         std::ranges::any_of(kProxyFieldPrefixes, starts);
}

std::string_view FindField(HeaderFields fields, const char* name) {
  const auto found = std::ranges::find_if(
      fields, [name](const auto& field) { return absl::EqualsIgnoreCase(field.first, name); });
  return found == fields.end() ? std::string_view() : found->second;
}

// A page can make its own domain resolve to loopback (DNS rebinding), and then set almost any
// header. But its Host header has the port of the listener, which that of a proxy's client lacks.
bool NamesPort(std::string_view host, int port) {
  return host.ends_with(":" + std::to_string(port)) ||
         (!net::HasPort(std::string(host)) && (port == 80 || port == 443));
}

// Scripts cannot change the headers that this reads.
bool IsFromOtherSite(HeaderFields fields, std::string_view host) {
  const std::string_view site = FindField(fields, "sec-fetch-site");
  const std::string_view origin = FindField(fields, "origin");
  if (origin.empty() || site == "same-origin") {
    return site == "cross-site";
  }
  const std::size_t scheme_end = origin.find("://");
  if (scheme_end == std::string_view::npos) {
    return true;  // The origin of a sandboxed frame or of a local file is "null".
  }
  const std::string_view authority = origin.substr(scheme_end + 3);
  return authority.empty() || (authority != host && !net::IsLoopbackHost(authority));
}

}  // namespace

bool HasProxyField(HeaderFields fields) {
  return std::ranges::any_of(fields, [](const auto& field) { return IsProxyField(field.first); });
}

std::optional<SiteRefusal> RefuseOtherSite(HeaderFields fields, bool keep_alive,
                                           const SiteRules& rules) {
  const std::string_view host = FindField(fields, "host");
  if (!net::IsLoopbackHost(host)) {
    if (rules.route == SiteRules::Route::kForProxies && !NamesPort(host, rules.port)) {
      return std::nullopt;
    }
    if (rules.is_loopback) {
      return SiteRefusal{421,
                         InvalidArgument("host", "localhost or a loopback address",
                                         "this listener serves only local processes, so the "
                                         "Host header must be localhost or a loopback address")};
    }
  }
  if (!IsFromOtherSite(fields, host) || (rules.route == SiteRules::Route::kPage &&
                                         FindField(fields, "sec-fetch-dest") == "document")) {
    return std::nullopt;
  }
  // A page needs the consent of a preflight request to add a proxy's header, and that request is
  // refused here. By default nginx adds none, but asks to close the connection, as no browser does.
  if (HasProxyField(fields) || (rules.route == SiteRules::Route::kForProxies && !keep_alive)) {
    return std::nullopt;
  }
  return SiteRefusal{403, PermissionDeniedError(
                              "pages of other sites may not use this listener; a proxy that passes "
                              "on the headers of browsers must add X-Forwarded-For")};
}

}  // namespace holdfast::http
