// Tells from its headers whether a request has passed a proxy, or was sent by a page of another
// site in a browser. A listener that asks for no credentials must know both, because the account
// that owns such a connection is not the one who wrote the request.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <utility>

#include "common/http/exchange.h"
#include "holdfast/result.h"

namespace holdfast::http {

// Header fields, with names in any case.
using HeaderFields = std::span<const std::pair<std::string, std::string>>;

// Returns whether a field is one of those that reverse proxies add, such as X-Forwarded-For.
bool HasProxyField(HeaderFields fields);

// Returns whether root or this program's own account has sent the request, without a proxy.
inline bool IsFromOwnAccount(const ClientInfo& client, const HttpRequest& request) {
  return client.is_own_account && !HasProxyField(request.fields);
}

struct SiteRules {
  enum class Route : std::uint8_t {
    kApi,
    // A link on another site may lead to it.
    kPage,
    // Reverse proxies call it with the Host header of their client, or with a name of their own.
    kForProxies,
  };

  Route route = Route::kApi;
  // Whether only loopback reaches the listener. Its Host header is checked only then.
  bool is_loopback = true;
  // The port on which the request has arrived.
  int port = 0;
};

struct SiteRefusal {
  int status = 0;  // It is 421 for a foreign Host header, and 403 for another site.
  Error error;
};

// Returns a refusal if a page of another site may have sent the request directly to this listener.
// Pages from this machine are not another site. A request that a proxy passes on is accepted
// whichever page caused it, because the proxy decides who may use it.
std::optional<SiteRefusal> RefuseOtherSite(HeaderFields fields, bool keep_alive,
                                           const SiteRules& rules);

inline std::optional<SiteRefusal> RefuseOtherSite(const HttpRequest& request,
                                                  const SiteRules& rules) {
  return RefuseOtherSite(request.fields, request.keep_alive, rules);
}

}  // namespace holdfast::http
