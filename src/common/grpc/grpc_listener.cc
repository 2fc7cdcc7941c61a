// Accepts connections, and hands them to gRPC.
#include "common/grpc/grpc_listener.h"

#include <utility>

#include <fcntl.h>
#include <grpcpp/security/server_credentials.h>
#include <grpcpp/server_builder.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/check.h"
#include "common/net/listen.h"

namespace holdfast::net {
namespace {

// A count takes a system call for each connection, so a flood must not cause one per refusal.
constexpr Duration kRecountInterval = Millis(100);

bool IsSameSocket(int descriptor, dev_t device, ino_t inode) {
  struct stat info {};
  return fstat(descriptor, &info) == 0 && info.st_dev == device && info.st_ino == inode;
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
                             static_cast<int>(ToMillis(kAuthenticationTimeout)));
  acceptor_ = builder.experimental().AddExternalConnectionAcceptor(
      grpc::ServerBuilder::experimental_type::ExternalConnectionType::FROM_FD,
      std::move(credentials));
  return sockets->front().port;
}

void GrpcListener::Start() {
  HF_CHECK(acceptor_ != nullptr, "Listen has succeeded");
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
  for (const int socket : std::exchange(sockets_, {})) {
    close(socket);
  }
}

void GrpcListener::Run() {
  std::vector<pollfd> watched = {{stop_event_, POLLIN, 0}};
  for (const int socket : sockets_) {
    watched.push_back({socket, POLLIN, 0});
  }
  while (watched.front().revents == 0) {
    // This also fails while the descriptor limit is below the number of watched sockets.
    bool retry_later = poll(watched.data(), watched.size(), -1) < 0;
    for (std::size_t i = 1; i < watched.size() && !retry_later; ++i) {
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
  const int on = 1;
  const int send_timeout = static_cast<int>(ToMillis(options_.send_timeout));
  setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  setsockopt(descriptor, IPPROTO_TCP, TCP_USER_TIMEOUT, &send_timeout, sizeof send_timeout);
  grpc::experimental::ExternalConnectionAcceptor::NewConnectionParameters parameters;
  parameters.listener_fd = listening_socket;
  parameters.fd = descriptor;
  acceptor_->HandleNewConnection(&parameters);
}

}  // namespace holdfast::net
