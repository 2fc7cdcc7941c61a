#include "gossip/transport/udp.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <system_error>

#include <netdb.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/errors.h"
#include "common/net/listen.h"

namespace holdfast::gossiper {
namespace {

using Addresses = std::unique_ptr<addrinfo, decltype(&freeaddrinfo)>;

// Null: there are none.
Addresses LookUp(const std::string& address, int family, int flags) {
  addrinfo* found = nullptr;
  if (net::HasPort(address)) {
    const std::size_t colon = address.rfind(':');
    const bool bracketed = colon > 1 && address.starts_with('[');
    const std::string host = bracketed ? address.substr(1, colon - 2) : address.substr(0, colon);
    addrinfo hints{};
    hints.ai_family = family;
    hints.ai_socktype = SOCK_DGRAM;
    hints.ai_flags = flags | AI_NUMERICSERV;
    if (getaddrinfo(host.c_str(), address.substr(colon + 1).c_str(), &hints, &found) != 0) {
      found = nullptr;
    }
  }
  return {found, freeaddrinfo};
}

std::string TextOf(const sockaddr* address, socklen_t size) {
  std::array<char, NI_MAXHOST> host{};
  std::array<char, NI_MAXSERV> port{};
  getnameinfo(address, size, host.data(), host.size(), port.data(), port.size(),
              NI_NUMERICHOST | NI_NUMERICSERV);
  const std::string ip = host.data();
  return (address->sa_family == AF_INET6 ? "[" + ip + "]" : ip) + ":" + port.data();
}

}  // namespace

std::vector<std::string> Resolve(const std::string& address) {
  std::vector<std::string> all;
  const Addresses found = LookUp(address, AF_UNSPEC, 0);
  for (const addrinfo* one = found.get(); one != nullptr; one = one->ai_next) {
    all.push_back(TextOf(one->ai_addr, one->ai_addrlen));
  }
  std::sort(all.begin(), all.end());  // IPv4 first
  return all;
}

Result<std::unique_ptr<UdpSocket>> UdpSocket::Bind(const std::string& address) {
  const auto cannot = [&](const std::string& why) {
    return UnavailableError("cannot gossip on " + address + ": " + why);
  };
  const std::vector<std::string> resolved = Resolve(address);
  const Addresses local = LookUp(resolved.empty() ? "" : resolved.front(), AF_UNSPEC, 0);
  if (local == nullptr) {
    return cannot("it takes HOST:PORT, with a host that is known");
  }
  std::unique_ptr<UdpSocket> made(new UdpSocket(
      socket(local->ai_family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), local->ai_family));
  sockaddr_storage bound{};
  socklen_t size = sizeof bound;
  if (made->descriptor_ < 0 || bind(made->descriptor_, local->ai_addr, local->ai_addrlen) != 0 ||
      getsockname(made->descriptor_, reinterpret_cast<sockaddr*>(&bound), &size) != 0) {
    return cannot(std::generic_category().message(errno));
  }
  made->address_ = TextOf(reinterpret_cast<sockaddr*>(&bound), size);
  return made;
}

UdpSocket::~UdpSocket() {
  if (descriptor_ >= 0) {
    close(descriptor_);
  }
}

void UdpSocket::Send(const std::string& address, std::string_view bytes) const {
  if (const Addresses to = LookUp(address, family_, AI_NUMERICHOST | AI_V4MAPPED)) {
    sendto(descriptor_, bytes.data(), bytes.size(), 0, to->ai_addr, to->ai_addrlen);
  }
}

std::optional<UdpSocket::Datagram> UdpSocket::Receive() const {
  std::array<char, 2048> bytes{};  // a longer one is cut, and its signature wrong
  sockaddr_storage from{};
  auto* address = reinterpret_cast<sockaddr*>(&from);
  socklen_t size = sizeof from;
  const ssize_t got = recvfrom(descriptor_, bytes.data(), bytes.size(), 0, address, &size);
  if (got < 0) {
    return std::nullopt;
  }
  return Datagram{TextOf(address, size), {bytes.data(), static_cast<std::size_t>(got)}};
}

}  // namespace holdfast::gossiper
