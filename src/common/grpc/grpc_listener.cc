// Accepts connections, hands them to gRPC, and shuts down those that do not authenticate in time.
#include "common/grpc/grpc_listener.h"

#include <array>
#include <cerrno>
#include <system_error>
#include <utility>

#include <arpa/inet.h>
#include <fcntl.h>
#include <grpcpp/security/server_credentials.h>
#include <grpcpp/server_builder.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/check.h"
#include "common/base/percent_decode.h"
#include "common/net/listen.h"

namespace holdfast::net {
namespace {

constexpr Duration kAuthenticationCheckInterval = Millis(500);
// A count takes a system call for each connection, so a flood must not cause one per refusal.
constexpr Duration kRecountInterval = Millis(100);

// Returns "ADDRESS:PORT" of the client, or an empty string if it has already gone. An IPv4 client
// of an IPv6 socket gets its IPv4 address, as in gRPC.
std::string PeerOfSocket(int descriptor) {
  sockaddr_storage peer{};
  socklen_t size = sizeof peer;
  if (getpeername(descriptor, reinterpret_cast<sockaddr*>(&peer), &size) != 0) {
    return {};
  }
  std::array<char, INET6_ADDRSTRLEN> host{};
  if (peer.ss_family == AF_INET) {
    const auto* v4 = reinterpret_cast<const sockaddr_in*>(&peer);
    inet_ntop(AF_INET, &v4->sin_addr, host.data(), host.size());
    return std::string(host.data()) + ":" + std::to_string(ntohs(v4->sin_port));
  }
  const auto* v6 = reinterpret_cast<const sockaddr_in6*>(&peer);
  if (IN6_IS_ADDR_V4MAPPED(&v6->sin6_addr)) {
    inet_ntop(AF_INET, &v6->sin6_addr.s6_addr[12], host.data(), host.size());
  } else {
    inet_ntop(AF_INET6, &v6->sin6_addr, host.data(), host.size());
  }
  return std::string(host.data()) + ":" + std::to_string(ntohs(v6->sin6_port));
}

// Returns "ADDRESS:PORT" from a URI such as "ipv4:10.0.0.1:5000" or "ipv6:%5Bfe80::1%252%5D:5000".
std::string PeerOfUri(std::string_view uri) {
  const std::string address = PercentDecode(uri.substr(uri.find(':') + 1)).text;
  if (!address.starts_with('[')) {
    return address;
  }
  return address.substr(1, address.find_first_of("%]") - 1) + address.substr(address.rfind(':'));
}

bool IsSameSocket(int descriptor, dev_t device, ino_t inode) {
  struct stat info {};
  return fstat(descriptor, &info) == 0 && info.st_dev == device && info.st_ino == inode;
}

// Shuts a socket down if `descriptor` still refers to it. The check is made on a duplicate, which
// gRPC cannot close between the check and the shutdown.
bool ShutDownIfSame(int descriptor, dev_t device, ino_t inode) {
  const auto is_same = [&](int number) { return IsSameSocket(number, device, inode); };
  const int duplicate = is_same(descriptor) ? fcntl(descriptor, F_DUPFD_CLOEXEC, 0) : -1;
  if (duplicate < 0) {
    return false;
  }
  const bool shut_down = is_same(duplicate) && shutdown(duplicate, SHUT_RDWR) == 0;
  close(duplicate);
  return shut_down;
}

}  // namespace

GrpcListener::GrpcListener(Options options)
    : options_(std::move(options)),
      limiter_({.listener = options_.name,
                .priority = options_.priority,
                .max_connections = options_.max_connections,
                .count_open = [this] { return CountConnections(); }}),
      stop_event_(eventfd(0, EFD_CLOEXEC)) {
  HF_CHECK(stop_event_ >= 0, "an eventfd can be created");
}

GrpcListener::~GrpcListener() {
  Stop();
  close(stop_event_);
}

Result<int> GrpcListener::Listen(const std::string& address, grpc::ServerBuilder& builder,
                                 std::shared_ptr<grpc::ServerCredentials> credentials) {
  const Result<std::vector<ListeningSocket>> sockets = ListenOnAll(address);
  if (!sockets.ok()) {
    return sockets.error();
  }
  for (const ListeningSocket& socket : *sockets) {
    fcntl(socket.descriptor, F_SETFL, O_NONBLOCK);
    sockets_.push_back(socket.descriptor);
  }
  builder.AddChannelArgument(GRPC_ARG_SERVER_HANDSHAKE_TIMEOUT_MS,
                             static_cast<int>(ToMillis(options_.handshake_timeout)));
  acceptor_ = builder.experimental().AddExternalConnectionAcceptor(
      grpc::ServerBuilder::experimental_type::ExternalConnectionType::FROM_FD,
      std::move(credentials));
  return sockets->front().port;
}

void GrpcListener::Start(ConnectionHandler on_http1) {
  HF_CHECK(acceptor_ != nullptr, "Listen has succeeded");
  on_http1_ = std::move(on_http1);
  thread_ = std::thread([this] {
    pthread_setname_np(pthread_self(), "grpc accept");
    Run();
  });
}

void GrpcListener::Stop() {
  if (thread_.joinable()) {
    eventfd_write(stop_event_, 1);
    thread_.join();
  }
  new_connections_.CloseAll();
  for (const int socket : std::exchange(sockets_, {})) {
    close(socket);
  }
}

void GrpcListener::Run() {
  std::vector<pollfd> watched = {{stop_event_, POLLIN, 0},
                                 {new_connections_.descriptor(), POLLIN, 0}};
  for (const int socket : sockets_) {
    watched.push_back({socket, POLLIN, 0});
  }
  auto next_check = std::chrono::steady_clock::now();
  while (watched.front().revents == 0) {
    const bool has_deadlines = has_unauthenticated() || !new_connections_.empty();
    const int timeout =
        has_deadlines ? static_cast<int>(ToMillis(kAuthenticationCheckInterval)) : -1;
    // This also fails while the descriptor limit is below the number of watched sockets.
    bool retry_later = poll(watched.data(), watched.size(), timeout) < 0;
    if (watched[1].revents != 0) {
      new_connections_.ProcessInput();
    }
    for (std::size_t i = 2; i < watched.size() && !retry_later; ++i) {
      const auto accepted =
          watched[i].revents != 0 ? limiter_.Accept(watched[i].fd) : ConnectionLimiter::Accepted();
      retry_later = accepted.retry_later;
      if (accepted.descriptor >= 0) {
        OnAccepted(watched[i].fd, accepted.descriptor);
      }
    }
    if (retry_later) {
      poll(watched.data(), 1, static_cast<int>(ToMillis(kAcceptRetryDelay)));
    }
    if (const auto now = std::chrono::steady_clock::now(); now >= next_check) {
      next_check = now + kAuthenticationCheckInterval;
      CloseUnauthenticated();
      for (std::size_t late = new_connections_.CloseLate(now); late > 0; --late) {
        limiter_.RecordTimeout("a request");
      }
    }
  }
}

std::size_t GrpcListener::CountConnections() {
  const auto now = std::chrono::steady_clock::now();
  if (accepted_.size() >= options_.max_connections && now >= next_recount_) {
    std::erase_if(accepted_, [](const auto& entry) {
      return !IsSameSocket(entry.first, entry.second.device, entry.second.inode);
    });
    // Only a listener that is really full waits, so that no client is refused for a stale count.
    const bool is_full = accepted_.size() >= options_.max_connections;
    next_recount_ = is_full ? now + kRecountInterval : now;
  }
  return accepted_.size();
}

void GrpcListener::OnAccepted(int listening_socket, int descriptor) {
  if (struct stat info{}; fstat(descriptor, &info) == 0) {
    accepted_[descriptor] = {info.st_dev, info.st_ino};
  }
  NewConnection connection{FileDescriptor(descriptor), listening_socket,
                           std::chrono::steady_clock::now() + options_.handshake_timeout};
  if (on_http1_) {
    new_connections_.Add(std::move(connection));
  } else {
    HandOver(HttpVersion::kHttp2, std::move(connection));
  }
}

void GrpcListener::HandOver(HttpVersion version, NewConnection connection) {
  if (version == HttpVersion::kHttp1) {
    return on_http1_(std::move(connection.descriptor));
  }
  const int descriptor = connection.descriptor.get();
  std::string peer = PeerOfSocket(descriptor);
  struct stat info {};
  if (peer.empty() || fstat(descriptor, &info) != 0) {
    return;
  }
  const int on = 1;
  const int send_timeout = static_cast<int>(ToMillis(options_.send_timeout));
  setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  setsockopt(descriptor, IPPROTO_TCP, TCP_USER_TIMEOUT, &send_timeout, sizeof send_timeout);
  if (options_.requires_authentication) {
    const std::lock_guard lock(mutex_);
    unauthenticated_.emplace(std::move(peer), Unauthenticated{descriptor, info.st_dev, info.st_ino,
                                                              connection.deadline});
    has_unauthenticated_ = true;
  }
  grpc::experimental::ExternalConnectionAcceptor::NewConnectionParameters parameters;
  parameters.listener_fd = connection.listening_socket;
  parameters.fd = connection.descriptor.Release();
  acceptor_->HandleNewConnection(&parameters);
}

void GrpcListener::MarkAuthenticated(std::string_view peer) {
  const std::string key = PeerOfUri(peer);
  const std::lock_guard lock(mutex_);
  unauthenticated_.erase(key);
  has_unauthenticated_ = !unauthenticated_.empty();
}

void GrpcListener::CloseUnauthenticated() {
  const auto now = std::chrono::steady_clock::now();
  std::vector<Unauthenticated> expired;
  {
    const std::lock_guard lock(mutex_);
    for (auto at = unauthenticated_.begin(); at != unauthenticated_.end();) {
      const Unauthenticated& connection = at->second;
      if (!IsSameSocket(connection.descriptor, connection.device, connection.inode)) {
        at = unauthenticated_.erase(at);  // gRPC has closed it.
      } else if (now < connection.deadline) {
        ++at;
      } else {
        expired.push_back(connection);
        at = unauthenticated_.erase(at);
      }
    }
    has_unauthenticated_ = !unauthenticated_.empty();
  }
  for (const Unauthenticated& connection : expired) {
    if (ShutDownIfSame(connection.descriptor, connection.device, connection.inode)) {
      limiter_.RecordTimeout("authentication");
    }
  }
}

}  // namespace holdfast::net
