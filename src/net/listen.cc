#include "net/listen.h"

#include <algorithm>
#include <cstdint>

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <sys/resource.h>

namespace holdfast::net {

using boost::asio::ip::tcp;

bool IsLoopback(std::string_view listen) {
  const std::string_view host = listen.substr(0, listen.rfind(':'));
  if (host == "localhost" || host == "[::1]") {
    return true;
  }
  // 127.0.0.0/8, written as four numbers: "127.example.com" is a name like any other.
  return host.substr(0, 4) == "127." && std::count(host.begin(), host.end(), '.') == 3 &&
         std::all_of(host.begin(), host.end(),
                     [](char c) { return c == '.' || (c >= '0' && c <= '9'); });
}

bool NamesThisMachine(const std::string& host) {
  const std::size_t bracket = host.find(']');
  const bool has_port = host.find(':', bracket == std::string::npos ? 0 : bracket) != host.npos;
  return host.empty() || IsLoopback(has_port ? host : host + ":80");
}

bool HasPort(const std::string& address) {
  constexpr std::size_t kDigitsMax = 5;
  const std::size_t colon = address.rfind(':');
  const std::string port = colon == std::string::npos ? std::string() : address.substr(colon + 1);
  return !port.empty() && port.size() <= kDigitsMax &&
         port.find_first_not_of("0123456789") == std::string::npos && std::stoi(port) <= UINT16_MAX;
}

Result<ListeningSocket> Listen(const std::string& address) {
  if (!HasPort(address)) {  // a larger one would be taken modulo 65536
    return Error{ErrorCode::kUnavailable,
                 "cannot listen on " + address + ": it takes HOST:PORT, with a port up to 65535",
                 {},
                 {}};
  }
  const std::size_t colon = address.rfind(':');
  std::string host = address.substr(0, colon);
  if (host.size() > 2 && host.front() == '[' && host.back() == ']') {
    host = host.substr(1, host.size() - 2);
  }
  boost::asio::io_context io;
  boost::system::error_code error;
  tcp::resolver resolver(io);
  const auto found =
      resolver.resolve(host, address.substr(colon + 1),
                       tcp::resolver::passive | tcp::resolver::numeric_service, error);
  tcp::acceptor acceptor(io);
  if (!error) {
    const tcp::endpoint endpoint = found.begin()->endpoint();
    acceptor.open(endpoint.protocol(), error);
    acceptor.set_option(tcp::acceptor::reuse_address(true), error);
    acceptor.bind(endpoint, error);
  }
  if (!error) {
    acceptor.listen(tcp::acceptor::max_listen_connections, error);
  }
  if (error) {
    return Error{
        ErrorCode::kUnavailable, "cannot listen on " + address + ": " + error.message(), {}, {}};
  }
  const tcp::endpoint local = acceptor.local_endpoint();
  return ListeningSocket{acceptor.release(), local.address().is_v6(), local.port()};
}

void AllowManyFiles() {
  rlimit files{};
  if (getrlimit(RLIMIT_NOFILE, &files) == 0) {
    files.rlim_cur = files.rlim_max;
    setrlimit(RLIMIT_NOFILE, &files);
  }
}

}  // namespace holdfast::net
