#include "agent/daemon/acceptor.h"

#include <algorithm>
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

namespace holdfast::agent_host {
namespace {

// A first line without an end after so many bytes is too long for an inline command of RESP, and
// after so many for HTTP. The front then tells the client.
constexpr std::size_t kInlineCommandBytes = 4096;
constexpr std::size_t kSniffBytes = std::size_t{32} << 10U;
constexpr Duration kDoorCheckInterval = Millis(500);
// While descriptors are short, a new connection has this long to show its protocol.
constexpr Duration kShortageTimeout = Seconds(1);
// gRPC names a connection by its descriptor, and the system would give that number to the very next
// one, while calls of the old one are still on their way. So these go round.
constexpr int kRoundFrom = 1024;
constexpr int kRoundOf = 4096;

// Whether the text begins with a method and a path, as "GET /" does.
bool BeginsLikeHttp(std::string_view text) {
  const std::size_t end = text.find_first_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ");
  return end != 0 && end != std::string_view::npos && text.substr(end).starts_with(" /");
}

// Returns a second descriptor below `ceiling` for the connection, or an invalid one.
FileDescriptor DuplicateForGrpc(const FileDescriptor& descriptor, engine::ConnectionId connection,
                                int ceiling) {
  const int first = std::min(kRoundFrom, ceiling / 2);
  const auto count = static_cast<engine::ConnectionId>(std::clamp(ceiling - first, 1, kRoundOf));
  for (const int from : {first + static_cast<int>(connection % count), 0}) {
    FileDescriptor duplicate(fcntl(descriptor.get(), F_DUPFD_CLOEXEC, from));
    if (duplicate.ok() && duplicate.get() < ceiling) {
      return duplicate;
    }
  }
  return {};
}

}  // namespace

std::optional<Protocol> ProtocolOf(std::string_view first) {
  if (first.starts_with('*')) {
    return Protocol::kResp;
  }
  const std::size_t end = first.find('\n');
  if (end == std::string_view::npos) {
    if (first.size() >= kInlineCommandBytes && !BeginsLikeHttp(first)) {
      return Protocol::kResp;
    }
    return first.size() < kSniffBytes ? std::nullopt : std::optional(Protocol::kHttp);
  }
  const std::string_view line = first.substr(0, end);
  return line.starts_with("PRI * HTTP/2.0")                ? Protocol::kGrpc
         : line.find(" HTTP/1.") != std::string_view::npos ? Protocol::kHttp
                                                           : Protocol::kResp;
}

Door::Door(Hooks hooks)
    : hooks_(std::move(hooks)),
      epoll_(epoll_create1(EPOLL_CLOEXEC)),
      stop_(eventfd(0, EFD_CLOEXEC)) {
  epoll_event event{EPOLLIN, {.fd = stop_.get()}};
  HF_CHECK(epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, stop_.get(), &event) == 0, "an epoll");
}

void Door::Listen(AgentSocket socket) {
  socket_ = std::move(socket);
  WatchSocket(std::move(socket_.listener));
}

void Door::WatchSocket(FileDescriptor listener) {
  socket_listener_ = listener.get();
  Watch({Watched::Is::kListener, std::move(listener)}, EPOLLIN);
}

void Door::RestoreSocket() {
  if (IsReachable(socket_)) {
    socket_is_lost_ = false;
    return;
  }
  Result<FileDescriptor> listener = RecreateSocket(socket_);
  socket_is_lost_ = !listener.ok();
  if (!listener.ok()) {
    if (socket_log_.Allow()) {
      log::Error("the socket file is gone and cannot be created again path={} error=\"{}\"",
                 socket_.path, listener.error().message);
    }
    return;
  }
  log::Warning("the socket file was deleted and has been created again path={}", socket_.path);
  Unwatch(socket_listener_);
  WatchSocket(std::move(*listener));
}

Status Door::CheckSocket() const {
  if (socket_is_lost_) {
    return UnavailableError("the agent's socket is gone; its log says why");
  }
  return {};
}

void Door::Listen(FileDescriptor listener, Protocol protocol) {
  fcntl(listener.get(), F_SETFL, O_NONBLOCK);
  Watch({Watched::Is::kListener, std::move(listener), protocol}, EPOLLIN);
}

void Door::Start() {
  thread_ = std::thread([this] {
    pthread_setname_np(pthread_self(), "door");
    Run();
  });
}

void Door::Stop() {
  if (thread_.joinable()) {
    eventfd_write(stop_.get(), 1);
    thread_.join();
    watched_.clear();
  }
}

front::Arrival Door::ArrivalOf(int descriptor) const {
  const std::lock_guard lock(mutex_);
  const auto found = of_grpc_.find(descriptor);
  return found != of_grpc_.end() ? found->second : front::Arrival();
}

void Door::Watch(Watched watched, std::uint32_t events) {
  const int descriptor = watched.descriptor.get();
  epoll_event event{events, {.fd = descriptor}};
  epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, descriptor, &event);
  watched_.emplace(descriptor, std::move(watched));
}

FileDescriptor Door::Unwatch(int descriptor) {
  epoll_ctl(epoll_.get(), EPOLL_CTL_DEL, descriptor, nullptr);
  deadlines_.erase(descriptor);
  return std::move(watched_.extract(descriptor).mapped().descriptor);
}

// One event at a time: what is done for one may close the descriptor of the next.
void Door::Run() {
  for (Clock::time_point next_check = Clock::now();;) {
    if (Clock::now() >= next_check) {
      next_check = Clock::now() + kDoorCheckInterval;
      CloseLateConnections();
      RestoreSocket();
    }
    epoll_event event{};
    if (epoll_wait(epoll_.get(), &event, 1, static_cast<int>(ToMillis(kDoorCheckInterval))) != 1) {
      continue;
    }
    const int descriptor = event.data.fd;
    if (descriptor == stop_.get()) {
      return;
    }
    const Watched& watched = watched_.at(descriptor);
    if (watched.is == Watched::Is::kListener) {
      Accept(watched);
    } else if (watched.is == Watched::Is::kSilent) {
      Sniff(descriptor);
    } else {
      hooks_.closed(watched.connection);
      Unwatch(descriptor);
    }
  }
}

void Door::Accept(const Watched& listener) {
  const net::ConnectionLimiter::Accepted accepted = limiter_.Accept(listener.descriptor.get());
  if (accepted.retry_later) {
    pollfd stop{stop_.get(), POLLIN, 0};
    poll(&stop, 1, static_cast<int>(ToMillis(net::kAcceptRetryDelay)));
  }
  FileDescriptor taken(accepted.descriptor);
  if (!taken.ok()) {
    return;
  }
  if (listener.protocol.has_value()) {
    const int on = 1;
    setsockopt(taken.get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    return HandOver(std::move(taken), *listener.protocol, /*on_socket=*/false);
  }
  if (taken.get() >= net::ConnectionLimiter::DescriptorCeiling(net::Priority::kLow)) {
    deadlines_.emplace(taken.get(), Clock::now() + kShortageTimeout);
  }
  // By the edge, since what has come stays where it is.
  Watch({Watched::Is::kSilent, std::move(taken)}, EPOLLIN | EPOLLRDHUP | EPOLLET);
}

void Door::CloseLateConnections() {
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

void Door::Sniff(int descriptor) {
  std::array<char, kSniffBytes> first{};
  const ssize_t got = recv(descriptor, first.data(), first.size(), MSG_PEEK);
  const std::optional<Protocol> protocol =
      got > 0 ? ProtocolOf({first.data(), static_cast<std::size_t>(got)}) : std::nullopt;
  pollfd gone{descriptor, POLLRDHUP, 0};
  if (protocol.has_value()) {
    HandOver(Unwatch(descriptor), *protocol, /*on_socket=*/true);
  } else if (poll(&gone, 1, 0) != 0) {
    Unwatch(descriptor);
  } else if (got > 0) {
    deadlines_.emplace(descriptor, Clock::now() + net::kSlowClientTimeout);
  }
}

void Door::HandOver(FileDescriptor descriptor, Protocol protocol, bool on_socket) {
  front::Arrival arrival{-1, ++connections_, on_socket};
  if (protocol != Protocol::kGrpc) {
    arrival.descriptor = descriptor.Release();
    return hooks_.arrived(protocol, arrival);
  }
  descriptor = FileDescriptor(grpc_limiter_.Admit(descriptor.Release()));
  if (!descriptor.ok()) {
    return;
  }
  const int ceiling = net::ConnectionLimiter::DescriptorCeiling(net::Priority::kNormal);
  arrival.descriptor = DuplicateForGrpc(descriptor, arrival.connection, ceiling).Release();
  if (arrival.descriptor < 0) {
    return grpc_limiter_.Refuse(descriptor.Release(), "a gRPC connection needs two descriptors");
  }
  {
    const std::lock_guard lock(mutex_);
    of_grpc_[arrival.descriptor] = arrival;
  }
  hooks_.arrived(protocol, arrival);
  Watch({Watched::Is::kTwin, std::move(descriptor), protocol, arrival.connection}, EPOLLRDHUP);
}

}  // namespace holdfast::agent_host
