// The accept loop of the agent: detects each connection's protocol and hands it to its front.
#include "agent/daemon/acceptor.h"

#include <array>
#include <utility>
#include <vector>

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "common/base/log.h"

namespace holdfast::agent_daemon {
namespace {

// An unfinished first line of these sizes is too long for an inline RESP command and for HTTP,
// respectively. It is handed over anyway, so that the front sends the client an error.
constexpr std::size_t kInlineCommandBytes = 4096;
constexpr std::size_t kPeekBytes = std::size_t{32} << 10U;
constexpr Duration kAcceptorCheckInterval = Millis(500);
// While descriptors are short, a new connection has this long to show its protocol.
constexpr Duration kShortageTimeout = Seconds(1);

// Whether the text begins with a method and a path, as "GET /" does.
bool BeginsLikeHttp(std::string_view text) {
  const std::size_t end = text.find_first_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ");
  return end != 0 && end != std::string_view::npos && text.substr(end).starts_with(" /");
}

}  // namespace

std::optional<Protocol> DetectProtocol(std::string_view first) {
  if (first.starts_with('*')) {
    return Protocol::kResp;
  }
  const std::size_t end = first.find('\n');
  if (end == std::string_view::npos) {
    if (first.size() >= kInlineCommandBytes && !BeginsLikeHttp(first)) {
      return Protocol::kResp;
    }
    return first.size() < kPeekBytes ? std::nullopt : std::optional(Protocol::kHttp);
  }
  const std::string_view line = first.substr(0, end);
  return line.starts_with("PRI * HTTP/2.0")                ? Protocol::kGrpc
         : line.find(" HTTP/1.") != std::string_view::npos ? Protocol::kHttp
                                                           : Protocol::kResp;
}

Acceptor::Acceptor(OnAccepted on_accepted)
    : on_accepted_(std::move(on_accepted)),
      epoll_(epoll_create1(EPOLL_CLOEXEC)),
      stop_(eventfd(0, EFD_CLOEXEC)) {
  epoll_event event{EPOLLIN, {.fd = stop_.get()}};
  HF_CHECK(epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, stop_.get(), &event) == 0,
           "the acceptor can create an epoll instance");
}

void Acceptor::Listen(AgentSocket socket) {
  socket_ = std::move(socket);
  WatchSocket(std::move(socket_.listener));
}

void Acceptor::WatchSocket(FileDescriptor listener) {
  socket_listener_ = listener.get();
  Watch({Watched::Kind::kListener, std::move(listener)}, EPOLLIN);
}

void Acceptor::RestoreSocket() {
  if (IsReachable(socket_)) {
    socket_is_lost_ = false;
    return;
  }
  Result<FileDescriptor> listener = RecreateSocket(socket_);
  socket_is_lost_ = !listener.ok();
  if (!listener.ok()) {
    if (socket_log_.Allow()) {
      log::Error("the socket file was deleted and cannot be recreated path={} error=\"{}\"",
                 socket_.path, listener.error().message);
    }
    return;
  }
  log::Warning("the socket file was deleted and has been recreated path={}", socket_.path);
  Unwatch(socket_listener_);
  WatchSocket(std::move(*listener));
}

Status Acceptor::CheckSocket() const {
  if (socket_is_lost_) {
    return UnavailableError(
        "the agent's socket file was deleted and cannot be recreated; see the agent's log");
  }
  return {};
}

void Acceptor::Listen(FileDescriptor listener, Protocol protocol) {
  fcntl(listener.get(), F_SETFL, O_NONBLOCK);
  Watch({Watched::Kind::kListener, std::move(listener), protocol}, EPOLLIN);
}

void Acceptor::Start() {
  thread_ = std::thread([this] {
    pthread_setname_np(pthread_self(), "acceptor");
    Run();
  });
}

void Acceptor::Stop() {
  if (thread_.joinable()) {
    eventfd_write(stop_.get(), 1);
    thread_.join();
    watched_.clear();
  }
}

void Acceptor::Watch(Watched watched, std::uint32_t events) {
  const int descriptor = watched.descriptor.get();
  epoll_event event{events, {.fd = descriptor}};
  epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, descriptor, &event);
  watched_.emplace(descriptor, std::move(watched));
}

FileDescriptor Acceptor::Unwatch(int descriptor) {
  epoll_ctl(epoll_.get(), EPOLL_CTL_DEL, descriptor, nullptr);
  deadlines_.erase(descriptor);
  return std::move(watched_.extract(descriptor).mapped().descriptor);
}

// This takes one event at a time, because handling one may close the descriptor of the next.
void Acceptor::Run() {
  for (Clock::time_point next_check = Clock::now();;) {
    if (Clock::now() >= next_check) {
      next_check = Clock::now() + kAcceptorCheckInterval;
      CloseLateConnections();
      RestoreSocket();
    }
    epoll_event event{};
    if (epoll_wait(epoll_.get(), &event, 1, static_cast<int>(ToMillis(kAcceptorCheckInterval))) !=
        1) {
      continue;
    }
    const int descriptor = event.data.fd;
    if (descriptor == stop_.get()) {
      return;
    }
    const Watched& watched = watched_.at(descriptor);
    if (watched.kind == Watched::Kind::kListener) {
      Accept(watched);
    } else {
      PeekAtProtocol(descriptor);
    }
  }
}

void Acceptor::Accept(const Watched& listener) {
  const net::ConnectionLimiter::Accepted accepted = limiter_.Accept(listener.descriptor.get());
  if (accepted.retry_later) {
    Pause();
  }
  FileDescriptor connection(accepted.descriptor);
  if (!connection.ok()) {
    return;
  }
  if (listener.protocol.has_value()) {
    const int on = 1;
    setsockopt(connection.get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    return HandOver(std::move(connection), *listener.protocol, /*on_socket=*/false);
  }
  if (connection.get() >= net::ConnectionLimiter::DescriptorCeiling(net::Priority::kLow)) {
    deadlines_.emplace(connection.get(), Clock::now() + kShortageTimeout);
  }
  // This is edge-triggered, because the acceptor only peeks and leaves the bytes in the socket.
  Watch({Watched::Kind::kUndetected, std::move(connection), std::nullopt,
         limiter_.Track(accepted.descriptor, sizeof(Watched))},
        EPOLLIN | EPOLLRDHUP | EPOLLET);
}

void Acceptor::Pause() const {
  pollfd stop{stop_.get(), POLLIN, 0};
  poll(&stop, 1, static_cast<int>(ToMillis(net::kAcceptRetryDelay)));
}

void Acceptor::CloseLateConnections() {
  const Clock::time_point now = Clock::now();
  std::vector<int> late;
  for (const auto& [descriptor, deadline] : deadlines_) {
    if (now >= deadline) {
      late.push_back(descriptor);
    }
  }
  for (const int descriptor : late) {
    limiter_.RecordTimeout("a request");
    Unwatch(descriptor);
  }
}

void Acceptor::PeekAtProtocol(int descriptor) {
  std::array<char, kPeekBytes> first{};
  const ssize_t size = recv(descriptor, first.data(), first.size(), MSG_PEEK);
  const std::optional<Protocol> protocol =
      size > 0 ? DetectProtocol({first.data(), static_cast<std::size_t>(size)}) : std::nullopt;
  pollfd hangup{descriptor, POLLRDHUP, 0};
  if (protocol.has_value() && !watched_.at(descriptor).eviction->is_evicted()) {
    HandOver(Unwatch(descriptor), *protocol, /*on_socket=*/true);
  } else if (poll(&hangup, 1, 0) != 0) {
    Unwatch(descriptor);
  } else if (size > 0) {
    deadlines_.emplace(descriptor, Clock::now() + net::kSlowClientTimeout);
  }
}

// A front cannot leave a connection in the backlog. While descriptors are short, the acceptor
// pauses for it, so that it has evicted silent connections before it would have to refuse a new
// one.
void Acceptor::HandOver(FileDescriptor descriptor, Protocol protocol, bool on_socket) {
  const int threshold = net::ConnectionLimiter::ShortageThreshold();
  const bool is_short = descriptor.get() >= threshold;
  on_accepted_(protocol, {descriptor.Release(), ++last_connection_, on_socket});
  if (is_short && ++handed_over_in_shortage_ > threshold / 16) {
    handed_over_in_shortage_ = 0;
    Pause();
  }
}

}  // namespace holdfast::agent_daemon
