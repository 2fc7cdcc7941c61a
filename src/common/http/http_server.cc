#include "common/http/http_server.h"

#include <algorithm>
#include <chrono>
#include <csignal>
#include <ctime>
#include <iterator>
#include <unordered_set>
#include <utility>
#include <vector>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/signal_set.hpp>
#include <boost/asio/steady_timer.hpp>
#include <fmt/chrono.h>
#include <fmt/format.h>

#include "common/http/http_connection.h"
#include "common/net/acceptor.h"
#include "common/net/listen.h"

namespace holdfast::httpd {
namespace {

namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;

constexpr std::size_t kConnectionsMax = 4096;
constexpr std::chrono::seconds kTick{1};
constexpr std::uint64_t kStopTicks = 10;
// However many clients there are, an answer does not wait for more than these.
constexpr int kEventsPerTurn = 4096;

bool IsLoopback(const asio::ip::address& address) {
  return address.is_v6() && address.to_v6().is_v4_mapped()
             ? asio::ip::make_address_v4(asio::ip::v4_mapped, address.to_v6()).is_loopback()
             : address.is_loopback();
}

}  // namespace

class HttpServer::Impl final : public ConnectionHost {
 public:
  Status Listen(const std::string& address) {
    const Result<int> port = acceptor_.Listen(address);
    if (!port.ok()) {
      return port.error();
    }
    address_ = net::WithPort(address, *port);
    return {};
  }
  const std::string& address() const { return address_; }
  std::size_t connections() const { return connections_.size(); }

  void Run(RequestHandler& handler) {
    handler_ = &handler;
    Tick();
    while (!has_stopped()) {
      Turn();
      handler.OnTurnEnd();
    }
  }

  void Turn() {
    io_.run_one();
    for (int i = 0; i < kEventsPerTurn && io_.poll_one() > 0; ++i) {
    }
  }

  void StopOnSignals() {
    signals_.add(SIGTERM);
    signals_.add(SIGINT);
    signals_.async_wait([this](const error_code& error, int /*signal*/) {
      if (!error) {
        BeginStop();
      }
    });
  }

  void OnHangUp(std::function<void()> task) {
    hang_ups_.add(SIGHUP);
    hang_ups_.async_wait([this, task = std::move(task)](const error_code& error, int /*signal*/) {
      if (!error) {
        task();
        OnHangUp(task);
      }
    });
  }

  void UseTls(std::shared_ptr<asio::ssl::context> tls) { tls_ = std::move(tls); }

  void BeginStop() {
    if (stopping_) {
      return;
    }
    stopping_ = true;
    stop_by_ = tick_ + kStopTicks;
    acceptor_.Close();
    handler_->OnStop();
    CloseAll([](const Connection& connection) { return connection.is_idle(); });
  }

  asio::io_context& io() { return io_; }

  RequestHandler& handler() override { return *handler_; }
  void OnClosed(const std::shared_ptr<Connection>& connection) override {
    connections_.erase(connection);
  }
  bool stopping() const override { return stopping_; }
  std::uint64_t tick() const override { return tick_; }
  const std::string& date() const override { return date_; }

 private:
  bool has_stopped() const { return stopping_ && (connections_.empty() || tick_ > stop_by_); }

  void Tick() {
    ++tick_;
    date_ = fmt::format("{:%a, %d %b %Y %H:%M:%S GMT}", fmt::gmtime(std::time(nullptr)));
    CloseAll([this](const Connection& connection) {
      const bool is_late = connection.deadline() < tick_;
      if (is_late && connection.waiting_for() != nullptr) {
        limiter_.RecordTimeout(connection.waiting_for());
      }
      return is_late;
    });
    ticker_.expires_after(kTick);
    ticker_.async_wait([this](const error_code& error) {
      if (!error) {
        Tick();
      }
    });
  }

  template <typename Condition>
  void CloseAll(const Condition& condition) {
    std::vector<std::shared_ptr<Connection>> chosen;
    std::copy_if(connections_.begin(), connections_.end(), std::back_inserter(chosen),
                 [&](const auto& connection) { return condition(*connection); });
    for (const auto& connection : chosen) {
      connection->Close();
    }
  }

  void OnConnection(tcp::socket&& socket) {
    error_code gone;
    const tcp::endpoint peer = socket.remote_endpoint(gone);
    if (gone) {
      return;
    }
    const auto connection =
        MakeConnection(*this, std::move(socket), IsLoopback(peer.address()), tls_.get());
    connections_.insert(connection);
    connection->Start();
  }

  // A TLS client gets no reason, because that would take a handshake.
  std::string Refusal(const std::string& reason) const {
    if (tls_ != nullptr) {
      return {};
    }
    const HttpAnswer answer = handler_->TooManyConnections(reason);
    return HeadOf(answer, date_, /*close=*/true) + answer.body;
  }

  // Ends the connection that has been idle for the longest time. False: all are busy.
  bool MakeRoom() {
    const auto oldest = std::min_element(
        connections_.begin(), connections_.end(), [](const auto& a, const auto& b) {
          return std::pair(!a->is_idle(), a->deadline()) < std::pair(!b->is_idle(), b->deadline());
        });
    if (oldest == connections_.end() || !(*oldest)->is_idle()) {
      return false;
    }
    std::shared_ptr<Connection>(*oldest)->Close();
    return true;
  }

  asio::io_context io_{1};  // before all that belongs to it
  // Another thread may post a task when there is nothing else to wait for.
  asio::executor_work_guard<asio::io_context::executor_type> busy_{io_.get_executor()};
  const net::ConnectionLimiter limiter_{
      {.listener = "http",
       .max_connections = kConnectionsMax,
       .count_open = [this] { return connections(); },
       .close_idle = [this] { return MakeRoom(); },
       .refusal = [this](const std::string& reason) { return Refusal(reason); }}};
  net::Acceptor acceptor_{io_, limiter_,
                          [this](tcp::socket&& socket) { OnConnection(std::move(socket)); }};
  asio::steady_timer ticker_{io_};
  asio::signal_set signals_{io_};
  asio::signal_set hang_ups_{io_};
  std::shared_ptr<asio::ssl::context> tls_;
  std::string address_;
  RequestHandler* handler_ = nullptr;
  std::unordered_set<std::shared_ptr<Connection>> connections_;
  std::uint64_t tick_ = 0;
  std::string date_;
  bool stopping_ = false;
  std::uint64_t stop_by_ = 0;
};

HttpServer::HttpServer() : impl_(std::make_unique<Impl>()) {}
HttpServer::~HttpServer() = default;

Status HttpServer::Listen(const std::string& address) {
  return impl_->Listen(address);
}
const std::string& HttpServer::address() const {
  return impl_->address();
}
void HttpServer::Run(RequestHandler& handler) {
  impl_->Run(handler);
}
void HttpServer::Turn() {
  impl_->Turn();
}
void HttpServer::StopOnSignals() {
  impl_->StopOnSignals();
}
void HttpServer::OnHangUp(std::function<void()> task) {
  impl_->OnHangUp(std::move(task));
}
void HttpServer::UseTls(std::shared_ptr<asio::ssl::context> tls) {
  impl_->UseTls(std::move(tls));
}
void HttpServer::Stop() {
  Post([impl = impl_.get()] { impl->BeginStop(); });
}
void HttpServer::Post(std::function<void()> task) {
  asio::post(impl_->io(), std::move(task));
}
void HttpServer::After(Duration delay, std::function<void()> task) {
  auto timer = std::make_shared<asio::steady_timer>(impl_->io(), delay);
  timer->async_wait([timer, task = std::move(task)](const error_code& error) {
    if (!error) {
      task();
    }
  });
}
std::size_t HttpServer::connections() const {
  return impl_->connections();
}

}  // namespace holdfast::httpd
