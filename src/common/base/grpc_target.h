// Turns an endpoint into the target of a gRPC channel.
#pragma once

#include <string>

#include <arpa/inet.h>

namespace holdfast {

// Marks an IP address with a port as one, and returns any other endpoint unchanged. With the
// system's resolver, gRPC would otherwise queue the address behind the lookups of names, and an
// unreachable name server would delay connections that do not need it.
inline std::string GrpcTargetOf(const std::string& endpoint) {
  const std::string host = endpoint.substr(0, endpoint.rfind(':'));
  in6_addr parsed{};
  if (host != endpoint && inet_pton(AF_INET, host.c_str(), &parsed) == 1) {
    return "ipv4:" + endpoint;
  }
  if (host.starts_with('[') && host.ends_with(']') &&
      inet_pton(AF_INET6, host.substr(1, host.size() - 2).c_str(), &parsed) == 1) {
    return "ipv6:" + endpoint;
  }
  return endpoint;
}

}  // namespace holdfast
