#include "client/connect/reach.h"

#include <algorithm>
#include <cerrno>
#include <system_error>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/base/file_descriptor.h"
#include "common/cmdline/output.h"

namespace holdfast::cli {
namespace {

constexpr Duration kProbeTimeout = Millis(300);

// Returns 0 if a connection is accepted in time, and otherwise the error number.
int TryToConnect(const addrinfo& address, Duration timeout) {
  const FileDescriptor probe(
      socket(address.ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (connect(probe.get(), address.ai_addr, address.ai_addrlen) == 0) {
    return 0;
  }
  pollfd wait{probe.get(), POLLOUT, 0};
  if (errno != EINPROGRESS || poll(&wait, 1, static_cast<int>(ToMillis(timeout))) <= 0) {
    return errno == EINPROGRESS ? ETIMEDOUT : errno;
  }
  int error = 0;
  socklen_t size = sizeof error;
  getsockopt(probe.get(), SOL_SOCKET, SO_ERROR, &error, &size);
  return error;
}

}  // namespace

Reach ReachOf(const std::string& endpoint, Duration timeout) {
  if (constexpr std::string_view kUnix = "unix:"; endpoint.starts_with(kUnix)) {
    sockaddr_un path{};
    path.sun_family = AF_UNIX;
    endpoint.copy(&path.sun_path[0], sizeof path.sun_path - 1, kUnix.size());
    addrinfo address{};
    address.ai_family = AF_UNIX;
    address.ai_addr = reinterpret_cast<sockaddr*>(&path);
    address.ai_addrlen = sizeof path;
    return {TryToConnect(address, timeout), {}};
  }
  const std::size_t colon = endpoint.rfind(':');
  std::string host = endpoint.substr(0, colon);
  if (host.starts_with('[')) {
    host = host.substr(1, host.size() - 2);
  }
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  const int unknown = getaddrinfo(host.c_str(), endpoint.substr(colon + 1).c_str(), &hints, &found);
  if (unknown != 0) {
    return {0, host + ": " + gai_strerror(unknown)};
  }
  Reach reach;
  for (const addrinfo* at = found; at != nullptr; at = at->ai_next) {
    reach.error = TryToConnect(*at, timeout);
    if (reach.error == 0) {
      break;
    }
  }
  freeaddrinfo(found);
  return reach;
}

void TellIfNobodyListens(const std::vector<std::string>& endpoints, Duration tries_for) {
  const auto refused = [](const std::string& endpoint) {
    return ReachOf(endpoint, kProbeTimeout).error == ECONNREFUSED;
  };
  if (isatty(STDERR_FILENO) == 0 || !std::all_of(endpoints.begin(), endpoints.end(), refused)) {
    return;
  }
  PrintNotice(
      fmt::format("nothing is listening at {}; retrying for {} (is `holdfast server` running?)",
                  fmt::join(endpoints, ", "), ShowDuration(tries_for)));
}

}  // namespace holdfast::cli
