// Resolves listen addresses and opens listening sockets.
#include "common/net/listen.h"

#include <algorithm>
#include <cerrno>
#include <cstdint>

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/ip/v6_only.hpp>
#include <fcntl.h>

#include "common/base/errors.h"
#include "common/base/file_descriptor.h"
#include "common/base/text.h"

namespace holdfast::net {

using boost::asio::ip::tcp;

namespace {

Error CannotListen(const std::string& address, const std::string& why) {
  return UnavailableError("cannot listen on " + address + ": " + why);
}

// The result is never empty.
Result<std::vector<tcp::endpoint>> ResolveListenAddress(const std::string& address) {
  if (!HasPort(address)) {  // The resolver would take a larger port modulo 65536.
    return CannotListen(address, "the address must be HOST:PORT, with a port up to 65535");
  }
  const std::size_t colon = address.rfind(':');
  std::string host = address.substr(0, colon);
  if (host.size() > 2 && host.front() == '[' && host.back() == ']') {
    host = host.substr(1, host.size() - 2);
  }
  boost::asio::io_context io;
  boost::system::error_code error;
  const auto found =
      tcp::resolver(io).resolve(host, address.substr(colon + 1),
                                tcp::resolver::passive | tcp::resolver::numeric_service, error);
  if (error) {
    return CannotListen(address, error.message());
  }
  return std::vector<tcp::endpoint>(found.begin(), found.end());
}

bool HasIpv6() {
  const FileDescriptor probe(socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0));
  return probe.ok() || errno != EAFNOSUPPORT;
}

Result<ListeningSocket> ListenAt(const std::string& address, const tcp::endpoint& endpoint,
                                 bool dual_stack = false) {
  boost::asio::io_context io;
  boost::system::error_code error;
  tcp::acceptor acceptor(io);
  acceptor.open(endpoint.protocol(), error);
  if (!error && dual_stack) {
    acceptor.set_option(boost::asio::ip::v6_only(false), error);
  }
  if (!error) {
    fcntl(acceptor.native_handle(), F_SETFD, FD_CLOEXEC);
    acceptor.set_option(tcp::acceptor::reuse_address(true), error);
    acceptor.bind(endpoint, error);
  }
  if (!error) {
    acceptor.listen(tcp::acceptor::max_listen_connections, error);
  }
  if (error) {
    return CannotListen(address, error.message());
  }
  const tcp::endpoint local = acceptor.local_endpoint();
  return ListeningSocket{acceptor.release(), local.address().is_v6(), local.port()};
}

}  // namespace

bool IsLoopback(std::string_view listen) {
  const std::string_view host = listen.substr(0, listen.rfind(':'));
  if (host == "localhost" || host == "[::1]") {
    return true;
  }
  // An address in 127.0.0.0/8 must consist of four numbers. "127.example.com" is an ordinary name.
  return host.substr(0, 4) == "127." && std::count(host.begin(), host.end(), '.') == 3 &&
         std::all_of(host.begin(), host.end(),
                     [](char c) { return c == '.' || (c >= '0' && c <= '9'); });
}

bool IsLoopbackHost(std::string_view host) {
  const std::size_t bracket = host.find(']');
  const bool has_port = host.find(':', bracket == std::string::npos ? 0 : bracket) != host.npos;
  const std::string address = Lower(host) + (has_port ? "" : ":80");
  // Browsers resolve the subdomains of localhost themselves (RFC 6761).
  return host.empty() || IsLoopback(address) ||
         std::string_view(address).substr(0, address.rfind(':')).ends_with(".localhost");
}

Status CheckOpenListener(const char* flag, const std::string& address, bool insecure) {
  if (insecure || !HasPort(address) || IsLoopback(address)) {
    return {};
  }
  return InvalidArgument(flag, "a loopback address, or --insecure",
                         "other machines can reach " + address +
                             ", which has neither TLS nor authentication: use a loopback address, "
                             "or --insecure if that is intended");
}

bool HasPort(const std::string& address) {
  constexpr std::size_t kDigitsMax = 5;
  const std::size_t colon = address.rfind(':');
  const std::string port = colon == std::string::npos ? std::string() : address.substr(colon + 1);
  return !port.empty() && port.size() <= kDigitsMax &&
         port.find_first_not_of("0123456789") == std::string::npos && std::stoi(port) <= UINT16_MAX;
}

Result<ListeningSocket> Listen(const std::string& address) {
  const Result<std::vector<tcp::endpoint>> endpoints = ResolveListenAddress(address);
  if (!endpoints.ok()) {
    return endpoints.error();
  }
  const tcp::endpoint& first = endpoints->front();
  const bool falls_back = first.address().is_unspecified() && !HasIpv6();
  return ListenAt(address, falls_back ? tcp::endpoint(tcp::v4(), first.port()) : first);
}

Result<std::vector<ListeningSocket>> ListenOnAll(const std::string& address) {
  Result<std::vector<tcp::endpoint>> endpoints = ResolveListenAddress(address);
  if (!endpoints.ok()) {
    return endpoints.error();
  }
  if (const tcp::endpoint first = endpoints->front(); first.address().is_unspecified()) {
    const auto both = ListenAt(address, {tcp::v6(), first.port()}, /*dual_stack=*/true);
    if (both.ok()) {
      return std::vector{*both};
    }
    *endpoints = {tcp::endpoint(tcp::v4(), first.port())};  // The machine may have no IPv6.
  }
  std::vector<ListeningSocket> sockets;
  Error failure;
  for (tcp::endpoint& endpoint : *endpoints) {
    if (!sockets.empty()) {
      endpoint.port(static_cast<std::uint16_t>(sockets.front().port));
    }
    if (const Result<ListeningSocket> socket = ListenAt(address, endpoint); socket.ok()) {
      sockets.push_back(*socket);
    } else {
      failure = socket.error();
    }
  }
  if (sockets.empty()) {
    return failure;
  }
  return sockets;
}

}  // namespace holdfast::net
