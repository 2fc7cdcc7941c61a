// Reads X-Forwarded-For, and gives every spelling of an address the same key.
#include "service/front/http/client_address.h"

#include <algorithm>
#include <array>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include <arpa/inet.h>
#include <netinet/in.h>

#include "common/base/text.h"

namespace holdfast::http {
namespace {

// Returns the entries of all X-Forwarded-For lines in order, including empty ones.
std::vector<std::string_view> ForwardedFor(const HttpRequest& request) {
  std::vector<std::string_view> entries;
  for (const auto& [name, value] : request.fields) {
    if (name == "x-forwarded-for") {
      std::string_view rest = value;
      for (auto commas = std::count(rest.begin(), rest.end(), ','); commas >= 0; --commas) {
        entries.push_back(Trim(CutAt(rest, ',')));
      }
    }
  }
  return entries;
}

// Removes the port that some load balancers add, and the zone of a link-local address.
std::string_view BareAddress(std::string_view text) {
  if (text.starts_with('[')) {
    text.remove_prefix(1);
    text = CutAt(text, ']');
  } else if (std::count(text.begin(), text.end(), ':') == 1) {
    text = CutAt(text, ':');
  }
  return CutAt(text, '%');
}

std::string FormatAddress(int family, const void* address) {
  std::array<char, INET6_ADDRSTRLEN> text{};
  inet_ntop(family, address, text.data(), text.size());
  return text.data();
}

std::optional<std::string> KeyOfAddress(std::string_view text) {
  const std::string bare(BareAddress(text));
  if (in_addr v4{}; inet_pton(AF_INET, bare.c_str(), &v4) == 1) {
    return FormatAddress(AF_INET, &v4);
  }
  in6_addr v6{};
  if (inet_pton(AF_INET6, bare.c_str(), &v6) != 1) {
    return std::nullopt;
  }
  // A proxy that listens on both families reports IPv4 clients in this form. They share one /64.
  if (IN6_IS_ADDR_V4MAPPED(&v6)) {
    return FormatAddress(AF_INET, &v6.s6_addr[12]);
  }
  std::fill_n(&v6.s6_addr[8], 8, 0);
  return FormatAddress(AF_INET6, &v6) + "/64";
}

}  // namespace

Result<std::string> ClientAddressKey(const HttpRequest& request, std::size_t proxies) {
  const std::vector<std::string_view> entries = ForwardedFor(request);
  const bool is_peer = proxies == 0 || (proxies == 1 && entries.empty());
  if (!is_peer && entries.size() < proxies) {
    return InvalidArgument("key", "an entry in X-Forwarded-For for each proxy",
                           "X-Forwarded-For has fewer entries than there are proxies");
  }
  std::optional<std::string> key = KeyOfAddress(is_peer ? std::string_view(request.peer_address)
                                                        : entries[entries.size() - proxies]);
  if (!key.has_value()) {
    return InvalidArgument("key", "an IP address in X-Forwarded-For",
                           is_peer ? "the connection has no IP address, so set X-Forwarded-For"
                                   : "the client's entry in X-Forwarded-For is not an IP address");
  }
  return std::move(*key);
}

}  // namespace holdfast::http
