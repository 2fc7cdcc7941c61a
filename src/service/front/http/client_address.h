// Finds the address of a reverse proxy's client, for limits per address.
#pragma once

#include <cstddef>
#include <string>

#include "common/http/http_request.h"
#include "holdfast/result.h"

namespace holdfast::http {

// Returns the key for the client of a request that has passed `proxies` trusted proxies.
//
// Each proxy appends the address of its own peer to X-Forwarded-For, and everything before that may
// be forged. So the client is entry number `proxies`, counted from the end. It is the connection's
// peer if `proxies` is 0, or if it is 1 and the header is absent.
//
// The key is an IPv4 address, or the /64 network of an IPv6 address, since one subscriber has all
// addresses of such a network. The error names the field `key`.
Result<std::string> ClientAddressKey(const HttpRequest& request, std::size_t proxies);

}  // namespace holdfast::http
