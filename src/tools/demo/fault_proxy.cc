#include "tools/demo/fault_proxy.h"

#include <algorithm>
#include <cerrno>

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/net/listen.h"

namespace holdfast::cli {
namespace {

constexpr std::size_t kChunkBytes = 16'384;
constexpr std::size_t kChunksHeld = 1024;
constexpr std::chrono::milliseconds kLookAtLeastEvery{20};

void SendAtOnce(int socket) {
  const int on = 1;
  setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
}

// -1 if nobody listens. On loopback that is known at once.
int ConnectTo(int port) {
  const int made = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<std::uint16_t>(port));
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  if (connect(made, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 &&
      errno != EINPROGRESS) {
    close(made);
    return -1;
  }
  return made;
}

}  // namespace

Wan::~Wan() {
  thread_ = {};
  for (const Connection& connection : connections_) {
    close(connection.flows[0].in);
    close(connection.flows[0].out);
  }
  for (const Way& way : ways_) {
    close(way.listener);
  }
}

Status Wan::Add(int from, int port, int to, int target) {
  const Result<net::ListeningSocket> listener = net::Listen("127.0.0.1:" + std::to_string(port));
  if (!listener.ok()) {
    return listener.error();
  }
  ways_.push_back({from, to, listener->descriptor, target});
  return {};
}

void Wan::Start() {
  thread_ = std::jthread([this](const std::stop_token& stop) { Carry(stop); });
}

void Wan::SetCut(int a, int b, bool cut) {
  const std::lock_guard lock(mutex_);
  if (cut) {
    cut_.insert(std::minmax(a, b));
  } else {
    cut_.erase(std::minmax(a, b));
  }
}

void Wan::Accept(const Way& way) {
  const int caller = accept4(way.listener, nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK);
  const int target = caller < 0 ? -1 : ConnectTo(way.target);
  if (target < 0) {
    if (caller >= 0) {
      close(caller);
    }
    return;
  }
  SendAtOnce(caller);
  SendAtOnce(target);
  connections_.push_back({way.from, way.to, {Flow{caller, target, {}}, Flow{target, caller, {}}}});
}

void Wan::Read(Connection& connection, Flow& flow) {
  std::array<char, kChunkBytes> buffer{};
  const ssize_t got = recv(flow.in, buffer.data(), buffer.size(), 0);
  if (got < 0 && (errno == EAGAIN || errno == EINTR)) {
    return;
  }
  std::string bytes(buffer.data(), static_cast<std::size_t>(std::max<ssize_t>(got, 0)));
  flow.read_to_end = bytes.empty();
  if (connection.from == kAnySite && &flow == connection.flows.data()) {
    for (const auto& [words, site] : sites_) {
      connection.from = bytes.find(words) != std::string::npos ? site : connection.from;
    }
  }
  const Duration delay = connection.from == connection.to ? Duration{} : delay_;
  flow.chunks.emplace_back(Clock::now() + delay, std::move(bytes));
}

Wan::Clock::time_point Wan::Write(Connection& connection, Flow& flow) {
  flow.blocked = false;
  if (const std::lock_guard lock(mutex_);
      cut_.contains(std::minmax(connection.from, connection.to))) {
    return Clock::time_point::max();
  }
  for (; !flow.chunks.empty(); flow.chunks.pop_front()) {
    auto& [due, bytes] = flow.chunks.front();
    if (due > Clock::now()) {
      return due;
    }
    const ssize_t sent =
        bytes.empty() ? 0 : send(flow.out, bytes.data(), bytes.size(), MSG_NOSIGNAL);
    connection.over = connection.over || bytes.empty() || (sent < 0 && errno != EAGAIN);
    bytes.erase(0, static_cast<std::size_t>(std::max<ssize_t>(sent, 0)));
    if (connection.over || !bytes.empty()) {
      flow.blocked = true;
      break;
    }
  }
  return Clock::time_point::max();
}

void Wan::Carry(const std::stop_token& stop) {
  std::vector<pollfd> watched;
  while (!stop.stop_requested()) {
    Clock::time_point wake = Clock::now() + kLookAtLeastEvery;
    watched.clear();
    for (auto at = connections_.begin(); at != connections_.end();) {
      wake = std::min({wake, Write(*at, at->flows[0]), Write(*at, at->flows[1])});
      if (at->over) {
        close(at->flows[0].in);
        close(at->flows[0].out);
        at = connections_.erase(at);
        continue;
      }
      for (const Flow& flow : at++->flows) {
        const bool reads = !flow.read_to_end && flow.chunks.size() < kChunksHeld;
        watched.push_back({reads ? flow.in : -1, POLLIN, 0});
        watched.push_back({flow.blocked ? flow.out : -1, POLLOUT, 0});
      }
    }
    for (const Way& way : ways_) {
      watched.push_back({way.listener, POLLIN, 0});
    }
    const timespec wait{0, std::max<Duration>(wake - Clock::now(), Duration{}).count()};
    if (ppoll(watched.data(), watched.size(), &wait, nullptr) <= 0) {
      continue;
    }
    auto ready = watched.begin();
    for (Connection& connection : connections_) {
      for (Flow& flow : connection.flows) {
        if (std::exchange(ready, ready + 2)->revents != 0) {
          Read(connection, flow);
        }
      }
    }
    for (const Way& way : ways_) {
      if (ready++->revents != 0) {
        Accept(way);
      }
    }
  }
}

}  // namespace holdfast::cli
