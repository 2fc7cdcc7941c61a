// Accepts and limits the connections of an HttpServer, checks their timeouts, and stops them.
#include "common/http/http_server.h"

#include <algorithm>
#include <csignal>
#include <cstdint>
#include <utility>
#include <vector>

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include "common/base/check.h"
#include "common/base/clock.h"
#include "common/base/errors.h"
#include "common/http/http_connection.h"
#include "common/http/problem.h"
#include "common/net/acceptor.h"
#include "common/net/event_loop.h"
#include "common/net/listen.h"

namespace holdfast::http {
namespace {

namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;

bool IsLoopbackAddress(const asio::ip::address& address) {
  return address.is_v6() && address.to_v6().is_v4_mapped()
             ? asio::ip::make_address_v4(asio::ip::v4_mapped, address.to_v6()).is_loopback()
             : address.is_loopback();
}

void SetSocketOptions(int descriptor, const ServerOptions& options) {
  const auto set = [descriptor](int level, int option, std::int64_t value) {
    const int number = static_cast<int>(std::max<std::int64_t>(value, 1));
    setsockopt(descriptor, level, option, &number, sizeof(number));
  };
  set(IPPROTO_TCP, TCP_NODELAY, 1);
  if (options.keepalive_time > Duration::zero()) {
    set(SOL_SOCKET, SO_KEEPALIVE, 1);
    set(IPPROTO_TCP, TCP_KEEPIDLE, ToMillis(options.keepalive_time) / 1000);
    set(IPPROTO_TCP, TCP_KEEPINTVL, ToMillis(options.keepalive_timeout) / 1000);
    set(IPPROTO_TCP, TCP_KEEPCNT, 1);
    set(IPPROTO_TCP, TCP_USER_TIMEOUT,
        ToMillis(options.keepalive_time + options.keepalive_timeout));
  }
}

}  // namespace

HttpResponse RequestHandler::UnreadableRequest(int status, const Error& error,
                                               std::string_view /*target*/) const {
  return ProblemResponse(error, status);
}

HttpResponse RequestHandler::TooManyConnections(const std::string& reason) const {
  return ProblemResponse(UnavailableError(reason));
}

class HttpServer::Impl {
 public:
  explicit Impl(const ServerOptions& options)
      : state_{options, net::ConnectionLimiter(LimiterOptions(options))} {}

  Status Listen(const std::string& requested) {
    const Result<int> bound = acceptor_.Listen(requested);
    if (!bound.ok()) {
      return bound.error();
    }
    port_ = *bound;
    address_ = net::WithPort(requested, port_);
    return {};
  }

  std::shared_ptr<Exchange> Adopt(FileDescriptor accepted) {
    tcp::socket socket = MakeSocket(is_stopping() ? -1 : state_.limiter.Admit(accepted.Release()));
    return socket.is_open()
               ? StartConnection(std::move(socket), {.from_this_machine = true}, /*tls=*/nullptr)
               : nullptr;
  }

  void ServeShared(FileDescriptor accepted) {
    if (tcp::socket socket = MakeSocket(is_stopping() ? -1 : accepted.Release());
        socket.is_open()) {
      OnAccepted(std::move(socket), /*is_shared=*/true);
    }
  }

  void Run(RequestHandler& handler) {
    HF_CHECK(state_.handler == nullptr, "a server runs once");
    state_.handler = &handler;
    CheckTimeouts();
    while (!is_stopping() || (!state_.connections.empty() && !grace_is_over_)) {
      Turn();
      handler.OnTurnEnd();
    }
  }

  void Turn() { loop_.RunTurn(state_.options.max_events_per_turn); }

  void BeginStop(Duration grace) {
    if (is_stopping()) {
      return;
    }
    state_.stopping_since = BootNow();
    loop_.After(grace, [this] { grace_is_over_ = true; });
    acceptor_.Close();
    state_.handler->OnStop();
    for (const auto& connection : CopyConnections()) {
      if (connection->idle_since().has_value()) {
        connection->Close();
      }
    }
  }

  // Loops that may close connections use a copy, because a connection removes itself from the set.
  std::vector<std::shared_ptr<Connection>> CopyConnections() const {
    return {state_.connections.begin(), state_.connections.end()};
  }

  void UseTls(std::shared_ptr<asio::ssl::context> tls) { tls_ = std::move(tls); }
  net::EventLoop& loop() { return loop_; }
  const std::string& address() const { return address_; }
  int port() const { return port_; }
  std::size_t connections() const { return state_.connections.size(); }
  bool is_stopping() const { return state_.stopping_since.has_value(); }

 private:
  net::ConnectionLimiter::Options LimiterOptions(const ServerOptions& options) {
    return {.listener = "http",
            .priority = options.priority,
            .max_connections = options.max_connections,
            .count_open = [this] { return connections() - state_.shared_connections; },
            .close_idle = [this] { return state_.options.evict_idle && CloseOldestIdle(); },
            .refusal = [this](const std::string& reason) { return SerializeRefusal(reason); }};
  }

  // Takes over a connection that was accepted elsewhere. Returns a closed socket for -1.
  tcp::socket MakeSocket(int descriptor) {
    tcp::socket socket(loop_.io());
    if (descriptor >= 0) {
      // Asio reads the address family from the socket, so this also works for IPv6 and Unix
      // sockets.
      error_code error;
      socket.assign(tcp::v4(), descriptor, error);
      if (error) {
        state_.limiter.Refuse(descriptor, error.message());
      }
    }
    return socket;
  }

  void OnAccepted(tcp::socket&& socket, bool is_shared) {
    error_code disconnected;
    const tcp::endpoint peer = socket.remote_endpoint(disconnected);
    if (!disconnected) {
      SetSocketOptions(socket.native_handle(), state_.options);
      StartConnection(std::move(socket), {IsLoopbackAddress(peer.address()), is_shared},
                      tls_.get());
    }
  }

  std::shared_ptr<Connection> StartConnection(tcp::socket&& socket, Origin origin,
                                              asio::ssl::context* tls) {
    HF_CHECK(state_.handler != nullptr, "connections arrive only after Run has begun");
    auto connection = MakeConnection(state_, std::move(socket), origin, tls);
    connection->Start();
    return connection;
  }

  // Runs periodically. One timer for all connections is cheaper than a timer for each request.
  void CheckTimeouts() {
    state_.date = HttpDate(WallNow());
    const BootTime now = BootNow();
    for (const auto& connection : CopyConnections()) {
      connection->CheckTimeouts(now);
    }
    loop_.After(state_.options.timeout_check_interval, [this] { CheckTimeouts(); });
  }

  // A TLS client is not told the reason, because that would take a handshake.
  std::string SerializeRefusal(const std::string& reason) const {
    if (tls_ != nullptr) {
      return {};
    }
    HttpResponse response = state_.handler->TooManyConnections(reason);
    response.close = true;
    return SerializeHead(response, state_.date) + response.body;
  }

  // Returns false if no connection is idle.
  bool CloseOldestIdle() {
    const auto oldest = std::min_element(state_.connections.begin(), state_.connections.end(),
                                         [](const auto& a, const auto& b) {
                                           return a->idle_since().value_or(BootTime::max()) <
                                                  b->idle_since().value_or(BootTime::max());
                                         });
    if (oldest == state_.connections.end() || !(*oldest)->idle_since().has_value()) {
      return false;
    }
    std::shared_ptr<Connection>(*oldest)->Close();
    return true;
  }

  // This is declared first, because it must outlive the sockets.
  net::EventLoop loop_;
  ServerState state_;
  net::Acceptor acceptor_{loop_.io(), state_.limiter, [this](tcp::socket&& socket) {
                            OnAccepted(std::move(socket), /*is_shared=*/false);
                          }};
  std::shared_ptr<asio::ssl::context> tls_;
  std::string address_;
  int port_ = 0;
  bool grace_is_over_ = false;
};

HttpServer::HttpServer(const ServerOptions& options) : impl_(std::make_unique<Impl>(options)) {}
HttpServer::~HttpServer() = default;

Status HttpServer::Listen(const std::string& address) {
  return impl_->Listen(address);
}

const std::string& HttpServer::address() const {
  return impl_->address();
}

int HttpServer::port() const {
  return impl_->port();
}

void HttpServer::UseTls(std::shared_ptr<asio::ssl::context> tls) {
  impl_->UseTls(std::move(tls));
}

std::shared_ptr<Exchange> HttpServer::Adopt(FileDescriptor descriptor) {
  return impl_->Adopt(std::move(descriptor));
}

void HttpServer::ServeShared(FileDescriptor descriptor) {
  // The task owns the connection, which is therefore also closed if the task never runs.
  Post([this, owned = std::make_shared<FileDescriptor>(std::move(descriptor))] {
    impl_->ServeShared(std::move(*owned));
  });
}

void HttpServer::Run(RequestHandler& handler) {
  impl_->Run(handler);
}

void HttpServer::Turn() {
  impl_->Turn();
}

void HttpServer::Stop(Duration grace) {
  Post([this, grace] { impl_->BeginStop(grace); });
}

void HttpServer::StopOnSignals() {
  for (const int signal_number : {SIGTERM, SIGINT}) {
    impl_->loop().OnSignal(signal_number, [this] { impl_->BeginStop(kDefaultStopGrace); });
  }
}

void HttpServer::CloseConnections() {
  for (const auto& connection : impl_->CopyConnections()) {
    connection->Close();
  }
}

void HttpServer::DrainConnections() {
  // A client that has just connected or got a response is likely to be sending a request.
  const BootTime recent = BootNow() - Seconds(1);
  for (const auto& connection : impl_->CopyConnections()) {
    if (connection->idle_since().value_or(BootTime::max()) < recent) {
      connection->Close();
    } else {
      connection->CloseAfterNextResponse();
    }
  }
}

Status HttpServer::CheckReady() const {
  return impl_->is_stopping() ? Status(UnavailableError("the server is stopping")) : Status();
}

void HttpServer::Post(std::function<void()> task) {
  impl_->loop().Post(std::move(task));
}

void HttpServer::After(Duration delay, std::function<void()> task) {
  impl_->loop().After(delay, std::move(task));
}

void HttpServer::OnHangUp(std::function<void()> task) {
  impl_->loop().OnSignal(SIGHUP, std::move(task));
}

std::size_t HttpServer::connections() const {
  return impl_->connections();
}

}  // namespace holdfast::http
