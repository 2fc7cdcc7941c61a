// Accepts and limits the connections of an HttpServer, checks their timeouts, and stops them.
#include "common/http/http_server.h"

#include <algorithm>
#include <csignal>
#include <cstdint>
#include <deque>
#include <span>
#include <utility>
#include <vector>

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include "common/base/check.h"
#include "common/base/clock.h"
#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "common/http/connection.h"
#include "common/http/handshake_pool.h"
#include "common/http/problem.h"
#include "common/net/acceptor.h"
#include "common/net/event_loop.h"
#include "common/net/listen.h"
#include "common/net/socket_owner.h"

namespace holdfast::http {
namespace {

namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;

// While a listener is full, new connections wait in its backlog, because those from the reserve end
// soon. They are refused only if no place has become free for this long.
constexpr Duration kFullListenerWaitMax = Seconds(5);
// A check of the timeouts misses the processor's cache for each connection. So each connection adds
// this much to the time between checks, which keeps their share of the thread below 1%.
constexpr Duration kCheckSpacingPerConnection = std::chrono::microseconds(100);
constexpr Duration kCheckSpacingMax = Seconds(1);

// An IPv4 client of an IPv6 socket gets its IPv4 address. The result is empty for a Unix socket,
// whose address Asio would misread as IPv6, and if the client has already gone.
std::optional<asio::ip::address> PeerAddressOf(const tcp::socket& socket) {
  error_code error;
  const tcp::endpoint peer = socket.remote_endpoint(error);
  if (const int family = peer.data()->sa_family;
      error || (family != AF_INET && family != AF_INET6)) {
    return std::nullopt;
  }
  if (peer.address().is_v6() && peer.address().to_v6().is_v4_mapped()) {
    return asio::ip::make_address_v4(asio::ip::v4_mapped, peer.address().to_v6());
  }
  return peer.address();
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
  struct Listener {
    Listener(Impl& server, ListenerId id, const ListenerOptions& options)
        : state{options, net::ConnectionLimiter(server.LimiterOptions(id, options))},
          acceptor(server.loop_.io(), state.limiter,
                   std::bind_front(&Impl::OnAccepted, &server, id)) {}

    ListenerState state;
    net::Acceptor acceptor;
    std::string address;
    int port = 0;
    BootTime last_admitted{};
  };

  Impl(const ServerOptions& options, const std::vector<ListenerOptions>& listeners)
      : state_{options, clock_} {
    for (const ListenerOptions& listener : listeners) {
      listeners_.emplace_back(*this, listeners_.size(), listener);
    }
  }

  Status Listen(const std::string& requested, ListenerId id) {
    Listener& listener = listeners_.at(id);
    HF_ASSIGN_OR_RETURN(listener.port, listener.acceptor.Listen(
                                           requested, listener.state.options.uses_all_addresses));
    listener.address = net::WithPort(requested, listener.port);
    return {};
  }

  bool Adopt(FileDescriptor accepted, ListenerId id, std::any context) {
    const net::ConnectionLimiter& limiter = listeners_.at(id).state.limiter;
    const int descriptor = is_stopping() ? -1 : limiter.Admit(accepted.Release());
    if (descriptor < 0) {
      return false;
    }
    std::optional<tcp::socket> socket = Attach(descriptor, id);
    if (!socket.has_value()) {
      return false;
    }
    const std::optional<asio::ip::address> peer = PeerAddressOf(*socket);
    Admission admission = CountConnection(*this, id, descriptor);
    error_code ignored;
    ClientInfo client{.listener = id,
                      .address = peer.has_value() ? peer->to_string() : "",
                      .server_port = peer.has_value() ? socket->local_endpoint(ignored).port() : 0,
                      .is_own_account = net::IsOwnAccount(descriptor),
                      .is_adopted = true,
                      .context = std::move(context)};
    StartConnection(MakeTransport(std::move(*socket)), std::move(client), std::move(admission));
    return true;
  }

  void ShareConnectionsWith(Impl& other) {
    group_.push_back(&other);
    other.handshakes_.ShareThreadsOf(handshakes_);
  }

  void Run(RequestHandler& handler) {
    HF_CHECK(state_.handler == nullptr, "a server runs once");
    state_.handler = &handler;
    CheckTimeouts();
    while (!is_stopping() || (!state_.connections.empty() && !grace_is_over_)) {
      Turn();
      handler.OnTurnEnd();
      Flush();
    }
  }

  void Flush() {
    for (const std::shared_ptr<Connection>& connection : std::exchange(state_.unflushed, {})) {
      connection->Flush();
    }
  }

  void Turn() { loop_.RunTurn(state_.options.max_events_per_turn); }

  void BeginStop(Duration grace) {
    if (is_stopping()) {
      return;
    }
    state_.stopping_since = BootNow();
    loop_.After(grace, [this] { grace_is_over_ = true; });
    for (Listener& listener : listeners_) {
      listener.acceptor.Close();
    }
    // The others stop only after they have taken every connection that was handed to them.
    for (Impl* other : std::span(group_).subspan(1)) {
      other->loop_.Post([other, grace] { other->BeginStop(grace); });
    }
    state_.handler->OnStop();
    for (const auto& connection : CopyConnections()) {
      connection->Stop();
    }
  }

  // Loops that may close connections use a copy, because a connection removes itself from the set.
  std::vector<std::shared_ptr<Connection>> CopyConnections() const {
    return {state_.connections.begin(), state_.connections.end()};
  }

  void UseTls(std::shared_ptr<asio::ssl::context> tls) {
    PrepareTlsContext(*tls);
    tls_ = std::move(tls);
  }

  net::EventLoop& loop() { return loop_; }
  const Listener& listener_at(ListenerId id) const { return listeners_.at(id); }
  std::size_t connections() const { return state_.connections.size(); }
  bool is_stopping() const { return state_.stopping_since.has_value(); }

 private:
  // What the listening server has decided about a new connection.
  struct Accepted {
    ClientInfo client;
    std::shared_ptr<asio::ssl::context> tls;
    Admission admission;
  };

  net::ConnectionLimiter::Options LimiterOptions(ListenerId id, const ListenerOptions& options) {
    return {.listener = options.name,
            .priority = options.priority,
            .max_connections = options.max_connections,
            .max_unauthenticated_bytes = options.max_unauthenticated_bytes,
            .count_open = std::bind_front(&Impl::CountOpen, this, id),
            .close_idle = [this, options] { return options.evict_idle && CloseOldestIdle(); },
            .expects_room = std::bind_front(&Impl::ExpectsRoom, this, id),
            .refusal = std::bind_front(&Impl::SerializeRefusal, this, id)};
  }

  bool ExpectsRoom(ListenerId id) {
    return listeners_[id].state.options.keeps_reserve &&
           clock_.Now() < listeners_[id].last_admitted + kFullListenerWaitMax;
  }

  std::size_t CountOpen(ListenerId id) const {
    std::size_t open = 0;
    for (const Impl* server : group_) {
      open += server->listeners_[id].state.connections;
    }
    return open;
  }

  // Counts a new connection as one of `server`, and makes it evictable.
  Admission CountConnection(Impl& server, ListenerId id, int descriptor) {
    listeners_[id].last_admitted = clock_.Now();
    const ListenerState& listener = listeners_[id].state;
    Admission admission{.eviction = listener.limiter.Track(descriptor, 0),
                        .is_crowded = [&listener, descriptor] {
                          return listener.limiter.NeedsReserve(descriptor);
                        }};
    ++server.listeners_[id].state.connections;
    admission.is_reserved = listener.options.keeps_reserve && admission.is_crowded();
    return admission;
  }

  // Registers a connection with this server's loop, or refuses it.
  std::optional<tcp::socket> Attach(int descriptor, ListenerId id) {
    // Asio reads the address family from the socket, so this also works for IPv6 and Unix sockets.
    tcp::socket socket(loop_.io());
    error_code error;
    socket.assign(tcp::v4(), descriptor, error);
    if (error) {
      listeners_[id].state.limiter.Refuse(descriptor, error.message());
      return std::nullopt;
    }
    return socket;
  }

  void OnAccepted(ListenerId id, tcp::socket&& socket) {
    const std::optional<asio::ip::address> peer = PeerAddressOf(socket);
    if (!peer.has_value()) {
      return;
    }
    SetSocketOptions(socket.native_handle(), state_.options);
    Impl& server = **std::ranges::min_element(group_, {}, [id](const Impl* each) {
      return each->listeners_[id].state.connections.load();
    });
    Accepted accepted{
        {.listener = id,
         .address = peer->to_string(),
         .server_port = listeners_[id].port,
         .is_own_account = peer->is_loopback() && net::IsOwnAccount(socket.native_handle())},
        tls_,
        CountConnection(server, id, socket.native_handle())};
    if (&server == this) {
      return Serve(std::move(socket), std::move(accepted));
    }
    server.loop_.Post(
        [&server, accepted = std::move(accepted), id, descriptor = socket.release()]() mutable {
          if (std::optional<tcp::socket> own = server.Attach(descriptor, id)) {
            return server.Serve(std::move(*own), std::move(accepted));
          }
          --server.listeners_[id].state.connections;
        });
  }

  void Serve(tcp::socket&& socket, Accepted&& accepted) {
    const bool offers_http2 = listeners_[accepted.client.listener].state.options.serves_http2;
    StartConnection(accepted.tls == nullptr ? MakeTransport(std::move(socket))
                                            : MakeTlsTransport(std::move(socket), accepted.tls,
                                                               handshakes_, offers_http2),
                    std::move(accepted.client), std::move(accepted.admission));
  }

  void StartConnection(std::unique_ptr<Transport> transport, ClientInfo client,
                       Admission admission) {
    HF_CHECK(state_.handler != nullptr, "connections arrive only after Run has begun");
    ListenerState& listener = listeners_[client.listener].state;
    std::make_shared<Connection>(state_, listener, std::move(transport), std::move(client),
                                 std::move(admission))
        ->Start();
  }

  // Runs periodically. One timer for all connections is cheaper than a timer for each request.
  void CheckTimeouts() {
    state_.date = HttpDate(WallNow());
    unchecked_for_ += state_.options.timeout_check_interval;
    if (unchecked_for_ >=
        std::min(kCheckSpacingPerConnection * std::ssize(state_.connections), kCheckSpacingMax)) {
      state_.check_interval = std::exchange(unchecked_for_, {});
      const BootTime now = BootNow();
      for (const auto& connection : CopyConnections()) {
        connection->CheckTimeouts(now);
      }
    }
    loop_.After(state_.options.timeout_check_interval, [this] { CheckTimeouts(); });
  }

  // A client is not told the reason if that would take a handshake, or if its version is unknown.
  std::string SerializeRefusal(ListenerId id, const std::string& reason) const {
    if (tls_ != nullptr || listeners_[id].state.options.serves_http2) {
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
  SystemClock clock_;
  std::deque<Listener> listeners_;
  std::vector<Impl*> group_{this};  // The servers that get the connections which this one accepts.
  ServerState state_;
  std::shared_ptr<asio::ssl::context> tls_;
  bool grace_is_over_ = false;
  Duration unchecked_for_{};
  // This is declared last, because its threads use the connections and the loop.
  HandshakePool handshakes_{loop_};
};

HttpServer::HttpServer(const ServerOptions& options, const std::vector<ListenerOptions>& listeners)
    : impl_(std::make_unique<Impl>(options, listeners)) {}
HttpServer::~HttpServer() = default;

Status HttpServer::Listen(const std::string& address, ListenerId listener) {
  return impl_->Listen(address, listener);
}

const std::string& HttpServer::address(ListenerId listener) const {
  return impl_->listener_at(listener).address;
}

int HttpServer::port(ListenerId listener) const {
  return impl_->listener_at(listener).port;
}

void HttpServer::UseTls(std::shared_ptr<asio::ssl::context> tls) {
  impl_->UseTls(std::move(tls));
}

void HttpServer::ShareConnectionsWith(HttpServer& other) {
  impl_->ShareConnectionsWith(*other.impl_);
}

bool HttpServer::Adopt(FileDescriptor descriptor, ListenerId listener, std::any context) {
  return impl_->Adopt(std::move(descriptor), listener, std::move(context));
}

void HttpServer::Run(RequestHandler& handler) {
  impl_->Run(handler);
}

void HttpServer::Turn() {
  impl_->Turn();
}

void HttpServer::Flush() {
  impl_->Flush();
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

void HttpServer::DrainConnections(std::size_t count) {
  std::vector<std::shared_ptr<Connection>> connections = impl_->CopyConnections();
  connections.resize(std::min(count, connections.size()));
  for (const auto& connection : connections) {
    connection->Drain();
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
