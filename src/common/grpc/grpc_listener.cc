// Accepts connections, and hands them to gRPC.
#include "common/grpc/grpc_listener.h"

#include <array>
#include <utility>

#include <fcntl.h>
#include <grpcpp/security/server_credentials.h>
#include <grpcpp/server_builder.h>
#include <grpcpp/server_context.h>
#include <grpcpp/support/server_interceptor.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/check.h"
#include "common/base/percent_decode.h"
#include "common/net/listen.h"
#include "common/net/socket_owner.h"

namespace holdfast::net {
namespace {

// A count takes a system call for each connection, so a flood must not cause one per refusal.
constexpr Duration kRecountInterval = Millis(100);

// This estimates the memory of a connection during its handshake, which gRPC does not report.
constexpr std::size_t kGrpcConnectionBytes = std::size_t{128} << 10U;

// Removes the brackets of an IPv6 address, and the prefix of an IPv4 address that is mapped to one.
std::string NormalizePeer(std::string address) {
  constexpr std::string_view kMappedPrefix = "::ffff:";
  std::erase_if(address, [](char letter) { return letter == '[' || letter == ']'; });
  return address.starts_with(kMappedPrefix) ? address.substr(kMappedPrefix.size()) : address;
}

std::string PeerOfSocket(int descriptor) {
  sockaddr_storage storage{};
  auto* address = reinterpret_cast<sockaddr*>(&storage);
  socklen_t size = sizeof storage;
  std::array<char, NI_MAXHOST> host{};
  std::array<char, NI_MAXSERV> port{};
  if (getpeername(descriptor, address, &size) != 0 ||
      getnameinfo(address, size, host.data(), host.size(), port.data(), port.size(),
                  NI_NUMERICHOST | NI_NUMERICSERV) != 0) {
    return {};
  }
  return NormalizePeer(std::string(host.data()) + ":" + port.data());
}

}  // namespace

// The context of a call knows its peer only after the interceptor has been created.
class GrpcListener::CallObserver final : public grpc::experimental::Interceptor {
 public:
  CallObserver(GrpcListener& listener, const grpc::ServerContextBase& context)
      : listener_(listener), context_(context) {}

  void Intercept(grpc::experimental::InterceptorBatchMethods* methods) override {
    if (methods->QueryInterceptionHookPoint(
            grpc::experimental::InterceptionHookPoints::POST_RECV_INITIAL_METADATA)) {
      listener_.OnCall(context_.peer());
    }
    methods->Proceed();
  }

 private:
  GrpcListener& listener_;
  const grpc::ServerContextBase& context_;
};

class GrpcListener::CallObserverFactory final
    : public grpc::experimental::ServerInterceptorFactoryInterface {
 public:
  explicit CallObserverFactory(GrpcListener& listener) : listener_(listener) {}

  grpc::experimental::Interceptor* CreateServerInterceptor(
      grpc::experimental::ServerRpcInfo* call) override {
    return new CallObserver(listener_, *call->server_context());
  }

 private:
  GrpcListener& listener_;
};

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
  std::vector<std::unique_ptr<grpc::experimental::ServerInterceptorFactoryInterface>> factories;
  factories.push_back(std::make_unique<CallObserverFactory>(*this));
  builder.experimental().SetInterceptorCreators(std::move(factories));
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
  const std::scoped_lock lock(accepted_mutex_);
  if (accepted_.size() >= options_.max_connections && now >= next_recount_) {
    std::erase_if(accepted_, [](const auto& entry) { return !entry.second.socket.IsOpen(); });
    // Only a listener that is really full waits, so that no client is refused for a stale count.
    const bool is_full = accepted_.size() >= options_.max_connections;
    next_recount_ = is_full ? now + kRecountInterval : now;
  }
  return accepted_.size();
}

void GrpcListener::OnCall(std::string_view peer) {
  const std::string address = NormalizePeer(PercentDecode(peer.substr(peer.find(':') + 1)).text);
  const std::scoped_lock lock(accepted_mutex_);
  for (auto& [descriptor, connection] : accepted_) {
    if (connection.peer == address) {
      connection.eviction.reset();
    }
  }
}

void GrpcListener::OnAccepted(int listening_socket, int descriptor) {
  if (options_.requires_own_account && !IsOwnAccount(descriptor)) {
    return limiter_.Refuse(descriptor,
                           "without TLS, only root and this program's own account may connect");
  }
  {
    Connection connection{SocketReference(descriptor), PeerOfSocket(descriptor),
                          limiter_.Track(descriptor, kGrpcConnectionBytes)};
    const std::scoped_lock lock(accepted_mutex_);
    accepted_.insert_or_assign(descriptor, std::move(connection));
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
