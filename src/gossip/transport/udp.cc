// Implements the gossip socket on the POSIX socket API.
#include "gossip/transport/udp.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <system_error>

#include <netdb.h>
#include <sys/socket.h>

#include "common/base/errors.h"
#include "common/net/listen.h"

namespace holdfast::gossip {
namespace {

using Addresses = std::unique_ptr<addrinfo, decltype(&freeaddrinfo)>;

// Returns null if the address is malformed or does not resolve.
Addresses LookUp(const std::string& address, int family, int flags, bool* is_outage = nullptr) {
  addrinfo* found = nullptr;
  if (net::HasPort(address)) {
    const std::size_t colon = address.rfind(':');
    const bool bracketed = colon > 1 && address.starts_with('[');
    const std::string host = bracketed ? address.substr(1, colon - 2) : address.substr(0, colon);
    addrinfo hints{};
    hints.ai_family = family;
    hints.ai_socktype = SOCK_DGRAM;
    hints.ai_flags = flags | AI_NUMERICSERV;
    const int code = getaddrinfo(host.c_str(), address.substr(colon + 1).c_str(), &hints, &found);
    found = code == 0 ? found : nullptr;
    if (is_outage != nullptr) {
      *is_outage = code == EAI_AGAIN || code == EAI_SYSTEM;
    }
  }
  return {found, freeaddrinfo};
}

std::string FormatAddress(const sockaddr* address, socklen_t size) {
  std::array<char, NI_MAXHOST> host{};
  std::array<char, NI_MAXSERV> port{};
  getnameinfo(address, size, host.data(), host.size(), port.data(), port.size(),
              NI_NUMERICHOST | NI_NUMERICSERV);
  const std::string ip = host.data();
  return (address->sa_family == AF_INET6 ? "[" + ip + "]" : ip) + ":" + port.data();
}

}  // namespace

std::vector<std::string> Resolve(const std::string& address, bool* is_outage) {
  std::vector<std::string> all;
  const Addresses found = LookUp(address, AF_UNSPEC, 0, is_outage);
  for (const addrinfo* entry = found.get(); entry != nullptr; entry = entry->ai_next) {
    all.push_back(FormatAddress(entry->ai_addr, entry->ai_addrlen));
  }
  std::sort(all.begin(), all.end());  // This puts IPv4 addresses first.
  return all;
}

Result<std::unique_ptr<UdpSocket>> UdpSocket::Bind(const std::string& address) {
  const auto bind_error = [&](const std::string& reason) {
    return UnavailableError("cannot listen for gossip on " + address + ": " + reason);
  };
  const std::vector<std::string> resolved = Resolve(address);
  const Addresses local = LookUp(resolved.empty() ? "" : resolved.front(), AF_UNSPEC, 0);
  if (local == nullptr) {
    return bind_error("the address must be HOST:PORT, with a host that can be resolved");
  }
  std::unique_ptr<UdpSocket> udp(new UdpSocket(
      socket(local->ai_family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), local->ai_family));
  sockaddr_storage bound{};
  socklen_t size = sizeof bound;
  if (udp->descriptor() < 0 || bind(udp->descriptor(), local->ai_addr, local->ai_addrlen) != 0 ||
      getsockname(udp->descriptor(), reinterpret_cast<sockaddr*>(&bound), &size) != 0) {
    return bind_error(std::generic_category().message(errno));
  }
  udp->address_ = FormatAddress(reinterpret_cast<sockaddr*>(&bound), size);
  return udp;
}

void UdpSocket::Send(const std::string& address, std::string_view bytes) const {
  if (const Addresses to = LookUp(address, family_, AI_NUMERICHOST | AI_V4MAPPED)) {
    sendto(descriptor(), bytes.data(), bytes.size(), 0, to->ai_addr, to->ai_addrlen);
  }
}

std::optional<UdpSocket::Datagram> UdpSocket::Receive() const {
  // A longer datagram is truncated, and then fails the signature check.
  std::array<char, 2048> bytes{};
  sockaddr_storage from{};
  auto* address = reinterpret_cast<sockaddr*>(&from);
  socklen_t size = sizeof from;
  const ssize_t received = recvfrom(descriptor(), bytes.data(), bytes.size(), 0, address, &size);
  if (received < 0) {
    return std::nullopt;
  }
  return Datagram{FormatAddress(address, size), {bytes.data(), static_cast<std::size_t>(received)}};
}

}  // namespace holdfast::gossip
