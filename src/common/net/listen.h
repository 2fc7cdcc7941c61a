// Opens listening sockets, and classifies the addresses that they are given.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "holdfast/result.h"

namespace holdfast::net {

struct ListeningSocket {
  // The caller must close the descriptor.
  int descriptor = -1;
  bool is_ipv6 = false;
  int port = 0;
};

// Returns whether only processes of this machine can reach a listener on this HOST:PORT.
bool IsLoopback(std::string_view listen);

// Returns whether the value of a Host header is empty or names loopback. A web page can make its
// own domain resolve to loopback (DNS rebinding), so a listener that requires no credentials must
// refuse every other name.
bool IsLoopbackHost(std::string_view host);

// For a listener that has neither TLS nor authentication. Fails if other machines can reach the
// address, unless the user has passed --insecure. `flag` is the name of the address's flag, without
// dashes. An empty or malformed address is left to Listen.
Status CheckOpenListener(const char* flag, const std::string& address, bool insecure);

// Returns whether the address ends in a colon and a number up to 65535.
bool HasPort(const std::string& address);

// Listens on the first address that HOST:PORT resolves to, or fails with kUnavailable. An IPv6 host
// is written in brackets, and port 0 picks a free port. 0.0.0.0 is only IPv4. [::] is both, unless
// the system is set up otherwise, and also works on a kernel without IPv6.
Result<ListeningSocket> Listen(const std::string& address);

// Listens on every address that the host resolves to, all with one port, and succeeds if any of
// them can be used. A wildcard address covers both IPv4 and IPv6.
Result<std::vector<ListeningSocket>> ListenOnAll(const std::string& address);

// Replaces the port of HOST:PORT, usually port 0 by the one that was bound.
inline std::string WithPort(const std::string& address, int port) {
  return address.substr(0, address.rfind(':') + 1) + std::to_string(port);
}

}  // namespace holdfast::net
