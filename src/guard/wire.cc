// Implements the sockets and the event loop on Asio. Asynchronous operations only wait for
// readiness, so none of them can hold a buffer of a cancelled task.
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

namespace holdfast::guard {
namespace {

namespace asio = boost::asio;
using asio::ip::tcp;
using AsioError = boost::system::error_code;

// Calls `start` with a completion handler, and returns the error code that the handler gets.
template <typename Start>
Task<AsioError> Await(const Start& start) {
  const Promise<AsioError> promise;
  start([promise](const AsioError& error) { promise.Keep(error); });
  return promise.Wait();
}

template <typename Socket>
Task<AsioError> WaitUntilReady(Socket& socket, asio::socket_base::wait_type what) {
  return Await([&](auto handler) { socket.async_wait(what, std::move(handler)); });
}

class AsioSocket final : public AsyncSocket {
 public:
  explicit AsioSocket(tcp::socket socket) : socket_(std::move(socket)) { Configure(); }

  Task<Read> Receive() override {
    static thread_local std::array<char, std::size_t{64} << 10U> buffer;
    AsioError error = asio::error::would_block;
    while (error == asio::error::would_block) {
      error = co_await WaitUntilReady(socket_, tcp::socket::wait_read);
      in.append(buffer.data(), error ? 0 : socket_.read_some(asio::buffer(buffer), error));
    }
    co_return !error ? Read::kMore : error == asio::error::eof ? Read::kEnd : Read::kFailed;
  }

  Task<bool> Send(std::string_view bytes) override {
    AsioError error;
    while (!bytes.empty() && !error) {
      bytes.remove_prefix(socket_.write_some(asio::buffer(bytes), error));
      if (error == asio::error::would_block) {
        error = co_await WaitUntilReady(socket_, tcp::socket::wait_write);
      }
    }
    co_return !error;
  }

  Task<Status> Connect(const std::string& host, const std::string& port) override {
    tcp::resolver resolver(socket_.get_executor());
    const auto found = std::make_shared<tcp::resolver::results_type>();
    const Task<AsioError> resolving = Await([&](const auto& handler) {
      resolver.async_resolve(
          host, port, tcp::resolver::numeric_service,
          [found, handler](const AsioError& error, const tcp::resolver::results_type& results) {
            *found = results;
            handler(error);
          });
    });
    AsioError error = co_await resolving;
    for (auto next = found->begin(); next != found->end() && !aborted_; ++next) {
      socket_.close(error);
      const Task<AsioError> connecting =
          Await([&](auto handler) { socket_.async_connect(next->endpoint(), std::move(handler)); });
      error = co_await connecting;
      if (!error) {
        Configure();
        // A zero linger time makes a close discard unsent data. So the kernel cannot deliver a
        // write late, even if this process is killed.
        socket_.set_option(tcp::socket::linger(true, 0), error);
        co_return Status();
      }
    }
    co_return UnavailableError(aborted_ ? "timed out waiting for a response" : error.message());
  }

  bool IsIdle() override { return in.empty() && Peek() == asio::error::would_block; }
  bool HasPeerClosed() override {
    pollfd request{socket_.native_handle(), POLLRDHUP, 0};
    return poll(&request, 1, 0) > 0;
  }
  void ShutdownSend() override {
    AsioError ignored;
    socket_.shutdown(tcp::socket::shutdown_send, ignored);
  }
  void Abort() override {
    AsioError ignored;
    aborted_ = true;
    socket_.set_option(tcp::socket::linger(true, 0), ignored);
    socket_.close(ignored);
  }
  int descriptor() override { return socket_.native_handle(); }
  std::string PeerAddress() const override {
    AsioError ignored;
    return socket_.remote_endpoint(ignored).address().to_string();
  }

 private:
  void Configure() {
    AsioError ignored;
    socket_.non_blocking(true, ignored);
    socket_.set_option(tcp::no_delay(true), ignored);
  }
  AsioError Peek() {
    char byte = 0;
    AsioError error;
    socket_.receive(asio::buffer(&byte, 1), tcp::socket::message_peek, error);
    return error;
  }

  tcp::socket socket_;
  bool aborted_ = false;
};

class AsioLoop final : public EventLoop {
 public:
  std::unique_ptr<AsyncSocket> NewSocket() override {
    return std::make_unique<AsioSocket>(tcp::socket(loop_.io()));
  }

  Result<int> Listen(const std::string& address, const net::ConnectionLimiter& limiter,
                     std::function<void(std::unique_ptr<AsyncSocket>)> on_accept) override {
    const auto wrap = [on_accept = std::move(on_accept)](tcp::socket&& socket) {
      on_accept(std::make_unique<AsioSocket>(std::move(socket)));
    };
    return acceptors_.emplace_back(loop_.io(), limiter, wrap).Listen(address);
  }

  Task<> Sleep(Duration time) override {
    asio::steady_timer timer(loop_.io(), time);
    const Task<AsioError> waiting =
        Await([&](auto handler) { timer.async_wait(std::move(handler)); });
    co_await waiting;
    co_return Done();
  }

  Task<Status> RunInBackground(std::function<Status()> work) override {
    const Promise<Status> promise;
    asio::post(background_, [this, promise, work = std::move(work)] {
      loop_.Post([promise, status = work()] { promise.Keep(status); });
    });
    return promise.Wait();
  }

  void Run(const Task<>& until_done) override {
    while (!until_done.done()) {
      loop_.RunTurn(/*max_events=*/1);
    }
    background_.join();
  }

 private:
  net::EventLoop loop_;
  std::list<net::Acceptor> acceptors_;
  asio::thread_pool background_{1};
};

}  // namespace

std::unique_ptr<EventLoop> EventLoop::Create() {
  return std::make_unique<AsioLoop>();
}

BootTime EventLoop::Now() {
  // This clock may stop in suspend. That is safe, because it only lengthens waits.
  return BootTime(std::chrono::steady_clock::now().time_since_epoch());
}

}  // namespace holdfast::guard
