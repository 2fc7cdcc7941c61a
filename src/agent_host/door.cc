#include "agent_host/door.h"

#include <array>
#include <utility>

#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>

#include "base/check.h"
#include "base/log.h"

namespace holdfast::agent_host {
namespace {

constexpr std::size_t kSniffBytes = 4096;
constexpr int kAcceptsInATurn = 64;
constexpr int kPauseMillis = 100;  // while there are no descriptors left
// gRPC names a connection by its descriptor, and the system would give that number to the very next
// one, while calls of the old one are still on their way. So these go round.
constexpr int kRoundFrom = 1024;
constexpr int kRoundOf = 4096;

}  // namespace

std::optional<Protocol> ProtocolOf(std::string_view first) {
  if (first.starts_with('*')) {
    return Protocol::kResp;
  }
  const std::size_t end = first.find('\n');
  if (end == std::string_view::npos) {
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

void Door::Listen(Descriptor listener, std::optional<Protocol> protocol) {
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

Descriptor Door::Unwatch(int descriptor) {
  epoll_ctl(epoll_.get(), EPOLL_CTL_DEL, descriptor, nullptr);
  return std::move(watched_.extract(descriptor).mapped().descriptor);
}

// One event at a time: what is done for one may close the descriptor of the next.
void Door::Run() {
  for (;;) {
    epoll_event event{};
    if (epoll_wait(epoll_.get(), &event, 1, -1) != 1) {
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
  for (int i = 0; i < kAcceptsInATurn; ++i) {
    Descriptor taken(
        accept4(listener.descriptor.get(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (!taken.ok()) {
      if (errno != EAGAIN && errno != EINTR && errno != ECONNABORTED) {
        log::Warning("{}", Cannot("take a connection").message);
        pollfd stop{stop_.get(), POLLIN, 0};
        poll(&stop, 1, kPauseMillis);
      }
      return;
    }
    if (listener.protocol.has_value()) {
      const int on = 1;
      setsockopt(taken.get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
      HandOver(std::move(taken), *listener.protocol, /*on_socket=*/false);
    } else {
      // By the edge, since what has come stays where it is.
      Watch({Watched::Is::kSilent, std::move(taken)}, EPOLLIN | EPOLLRDHUP | EPOLLET);
    }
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
  }
}

void Door::HandOver(Descriptor descriptor, Protocol protocol, bool on_socket) {
  front::Arrival arrival{-1, ++connections_, on_socket};
  if (protocol != Protocol::kGrpc) {
    arrival.descriptor = descriptor.Release();
    return hooks_.arrived(protocol, arrival);
  }
  const int from = kRoundFrom + static_cast<int>(connections_ % kRoundOf);
  arrival.descriptor = fcntl(descriptor.get(), F_DUPFD_CLOEXEC, from);
  if (arrival.descriptor < 0) {
    arrival.descriptor = fcntl(descriptor.get(), F_DUPFD_CLOEXEC, 0);
  }
  if (arrival.descriptor < 0) {
    return log::Warning("{}", Cannot("take a connection").message);
  }
  {
    const std::lock_guard lock(mutex_);
    of_grpc_[arrival.descriptor] = arrival;
  }
  hooks_.arrived(protocol, arrival);
  Watch({Watched::Is::kTwin, std::move(descriptor), protocol, arrival.connection}, EPOLLRDHUP);
}

}  // namespace holdfast::agent_host
