// A socket that listens, for the event loops of the fronts.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "holdfast/result.h"

namespace holdfast::net {

struct ListeningSocket {
  int descriptor = -1;   // the caller's
  bool is_ipv6 = false;  // else IPv4
  int port = 0;
};

// Whether only processes of this machine reach the listener. `listen` is HOST:PORT.
bool IsLoopback(std::string_view listen);

// The same of the header Host. A page in a browser can make its own name point to loopback, so a
// listener that asks for no credentials answers to no other name.
bool NamesThisMachine(const std::string& host);

// Whether it ends in a colon and a port, a number up to 65535.
bool HasPort(const std::string& address);

// `address`: HOST:PORT, an IPv6 host in brackets; port 0 is a free one. kUnavailable says why not.
Result<ListeningSocket> Listen(const std::string& address);

// Listens on every address that the host resolves to, all with one port, and succeeds if any of
// them can be used. A wildcard address covers both IPv4 and IPv6.
Result<std::vector<ListeningSocket>> ListenOnAll(const std::string& address);

// The address with the port that it has, for one that asked for any.
inline std::string WithPort(const std::string& address, int port) {
  return address.substr(0, address.rfind(':') + 1) + std::to_string(port);
}

}  // namespace holdfast::net
