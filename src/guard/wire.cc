// Operations only wait until a socket is ready, so none holds a buffer of a task that has ended.
#include "guard/wire.h"

#include <list>

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/thread_pool.hpp>
#include <poll.h>

#include "common/base/errors.h"
#include "common/net/acceptor.h"
#include "common/net/event_loop.h"

namespace holdfast::fence {
namespace {

namespace asio = boost::asio;
using asio::ip::tcp;
using Trouble = boost::system::error_code;

// What `begin` tells its handler.
template <typename Begin>
Task<Trouble> Outcome(const Begin& begin) {
  const Promise<Trouble> promise;
  begin([promise](const Trouble& trouble) { promise.Keep(trouble); });
  return promise.Wait();
}

template <typename Socket>
Task<Trouble> Ready(Socket& socket, asio::socket_base::wait_type what) {
  return Outcome([&](auto handler) { socket.async_wait(what, std::move(handler)); });
}

class TcpWire final : public Wire {
 public:
  explicit TcpWire(tcp::socket socket) : socket_(std::move(socket)) { Prepare(); }

  Task<Read> Receive() override {
    static thread_local std::array<char, std::size_t{64} << 10U> piece;
    Trouble trouble = asio::error::would_block;
    while (trouble == asio::error::would_block) {
      trouble = co_await Ready(socket_, tcp::socket::wait_read);
      in.append(piece.data(), trouble ? 0 : socket_.read_some(asio::buffer(piece), trouble));
    }
    co_return !trouble ? Read::kMore : trouble == asio::error::eof ? Read::kEnd : Read::kFailed;
  }

  Task<bool> Send(std::string_view bytes) override {
    Trouble trouble;
    while (!bytes.empty() && !trouble) {
      bytes.remove_prefix(socket_.write_some(asio::buffer(bytes), trouble));
      if (trouble == asio::error::would_block) {
        trouble = co_await Ready(socket_, tcp::socket::wait_write);
      }
    }
    co_return !trouble;
  }

  Task<Status> Connect(const std::string& host, const std::string& port) override {
    tcp::resolver resolver(socket_.get_executor());
    const auto found = std::make_shared<tcp::resolver::results_type>();
    const Task<Trouble> resolving = Outcome([&](auto handler) {
      resolver.async_resolve(
          host, port, tcp::resolver::numeric_service,
          [found, handler](const Trouble& trouble, const tcp::resolver::results_type& results) {
            *found = results;
            handler(trouble);
          });
    });
    Trouble trouble = co_await resolving;
    for (auto next = found->begin(); next != found->end() && !cut_; ++next) {
      socket_.close(trouble);
      const Task<Trouble> connecting = Outcome(
          [&](auto handler) { socket_.async_connect(next->endpoint(), std::move(handler)); });
      trouble = co_await connecting;
      if (!trouble) {
        Prepare();
        // Also when this process is killed, the kernel must not deliver a write at any later time.
        socket_.set_option(tcp::socket::linger(true, 0), trouble);
        co_return Status();
      }
    }
    co_return UnavailableError(cut_ ? "no answer in time" : trouble.message());
  }

  bool IsSilent() override { return in.empty() && Peek() == asio::error::would_block; }
  bool HasGone() override {
    pollfd look{socket_.native_handle(), POLLRDHUP, 0};
    return poll(&look, 1, 0) > 0;
  }
  void EndSending() override {
    Trouble ignored;
    socket_.shutdown(tcp::socket::shutdown_send, ignored);
  }
  void Cut() override {
    Trouble ignored;
    cut_ = true;
    socket_.set_option(tcp::socket::linger(true, 0), ignored);
    socket_.close(ignored);
  }
  std::string Peer() const override {
    Trouble ignored;
    return socket_.remote_endpoint(ignored).address().to_string();
  }

 private:
  void Prepare() {
    Trouble ignored;
    socket_.non_blocking(true, ignored);
    socket_.set_option(tcp::no_delay(true), ignored);
  }
  Trouble Peek() {
    char byte = 0;
    Trouble trouble;
    socket_.receive(asio::buffer(&byte, 1), tcp::socket::message_peek, trouble);
    return trouble;
  }

  tcp::socket socket_;
  bool cut_ = false;
};

class AsioLoop final : public EventLoop {
 public:
  std::unique_ptr<Wire> NewWire() override {
    return std::make_unique<TcpWire>(tcp::socket(loop_.io()));
  }

  Result<int> Listen(const std::string& address, const net::ConnectionLimiter& limiter,
                     std::function<void(std::unique_ptr<Wire>)> take) override {
    const auto wrap = [take = std::move(take)](tcp::socket&& socket) {
      take(std::make_unique<TcpWire>(std::move(socket)));
    };
    return acceptors_.emplace_back(loop_.io(), limiter, wrap).Listen(address);
  }

  Task<> Pause(Duration time) override {
    asio::steady_timer timer(loop_.io(), time);
    const Task<Trouble> waiting =
        Outcome([&](auto handler) { timer.async_wait(std::move(handler)); });
    co_await waiting;
    co_return Done();
  }

  Task<Status> Aside(std::function<Status()> work) override {
    const Promise<Status> promise;
    asio::post(second_, [this, promise, work = std::move(work)] {
      loop_.Post([promise, status = work()] { promise.Keep(status); });
    });
    return promise.Wait();
  }

  void Run(const Task<>& until_done) override {
    while (!until_done.done()) {
      loop_.RunTurn(/*max_events=*/1);
    }
    second_.join();
  }

 private:
  net::EventLoop loop_;
  std::list<net::Acceptor> acceptors_;
  asio::thread_pool second_{1};
};

}  // namespace

std::unique_ptr<EventLoop> EventLoop::Make() {
  return std::make_unique<AsioLoop>();
}

BootTime EventLoop::Now() {
  return BootTime(std::chrono::steady_clock::now().time_since_epoch());  // may lag, which is safe
}

}  // namespace holdfast::fence
