#include "common/base/endpoints.h"

#include <algorithm>
#include <array>
#include <charconv>

#include <arpa/inet.h>

namespace holdfast {
namespace {

constexpr std::string_view kBetween = ", \t\r\n;";
constexpr std::array<std::string_view, 4> kTargets = {"unix:", "dns:", "ipv4:", "ipv6:"};

bool TakePrefix(std::string_view& text, std::string_view prefix) {
  const bool there = text.starts_with(prefix);
  text.remove_prefix(there ? prefix.size() : 0);
  return there;
}

bool IsPort(std::string_view text) {
  int port = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), port);
  return error == std::errc() && end == text.data() + text.size() && port > 0 && port < 65'536;
}

// Returns an empty text if this is not an address.
std::string AddressOf(std::string_view text, int default_port) {
  const bool target = std::any_of(kTargets.begin(), kTargets.end(), [&](std::string_view scheme) {
    return text.starts_with(scheme);
  });
  if (target) {
    return std::string(text);
  }
  const std::size_t behind_host = text.starts_with('[') ? text.find(']') : 0;
  if (behind_host == std::string_view::npos) {
    return {};
  }
  const std::size_t colon = text.find(':', behind_host);
  const std::string_view host = text.substr(0, colon);
  if (host.empty() || host.find_first_of("/?#@\"'") != std::string_view::npos) {
    return {};
  }
  if (colon == std::string_view::npos) {
    return std::string(host) + ":" + std::to_string(default_port);
  }
  return IsPort(text.substr(colon + 1)) ? std::string(text) : std::string();
}

bool IsOnThisMachine(std::string_view address) {
  if (address.starts_with("unix:")) {
    return true;
  }
  for (const std::string_view scheme : {"dns:///", "dns:", "ipv4:", "ipv6:"}) {
    TakePrefix(address, scheme);
  }
  const std::string host(address.substr(0, address.rfind(':')));
  in_addr parsed{};
  return host == "localhost" || host == "[::1]" ||
         (host.starts_with("127.") && inet_pton(AF_INET, host.c_str(), &parsed) == 1);
}

}  // namespace

Result<Endpoints> ParseEndpoints(std::string_view text, int default_port,
                                 const std::string& field) {
  Endpoints endpoints;
  for (std::size_t at = text.find_first_not_of(kBetween); at != std::string_view::npos;
       at = text.find_first_not_of(kBetween, at)) {
    const std::size_t end = std::min(text.find_first_of(kBetween, at), text.size());
    const std::string_view word = text.substr(at, end - at);
    std::string_view rest = word;
    endpoints.https = TakePrefix(rest, "https://") || endpoints.https;
    endpoints.http = TakePrefix(rest, "http://") || endpoints.http;
    TakePrefix(rest, "grpc://");
    while (rest.ends_with('/')) {
      rest.remove_suffix(1);
    }
    std::string address = AddressOf(rest, default_port);
    if (address.empty()) {
      return InvalidArgument(field, "HOST:PORT,...",
                             "\"" + std::string(word) + "\" is not HOST:PORT");
    }
    endpoints.addresses.push_back(std::move(address));
    at = end;
  }
  return endpoints;
}

Status CheckCleartextSecret(const std::vector<std::string>& addresses, const std::string& field,
                            const std::string& secret) {
  const auto remote = std::ranges::find_if_not(addresses, IsOnThisMachine);
  if (remote == addresses.end()) {
    return {};
  }
  return InvalidArgument(field, "TLS, or an endpoint that begins with http://",
                         "the " + secret + " would go to " + *remote +
                             " without TLS: give a CA file or write https://" + *remote +
                             ", or write http://" + *remote + " to send it unencrypted");
}

}  // namespace holdfast
