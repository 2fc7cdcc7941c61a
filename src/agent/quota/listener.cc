// Runs an io_context with an acceptor on a thread, and counts the open connections.
#include "agent/quota/listener.h"

#include <thread>
#include <utility>

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <pthread.h>

#include "common/net/listen.h"

namespace holdfast::agent {

class Listener::Impl {
 public:
  Impl(const char* name, net::Priority priority, RefusalWriter refusal, ConnectionHandler handler)
      : name_(name),
        handler_(std::move(handler)),
        limiter_({.listener = name,
                  .priority = priority,
                  .max_connections = kConnectionsMax,
                  .count_open = [this] { return connections_; },
                  .refusal = refusal}) {}
  ~Impl() {
    io_.stop();
    if (thread_.joinable()) {
      thread_.join();
    }
  }
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;

  Status Listen(const std::string& listen) {
    if (listen.find(':') == std::string::npos) {
      return InvalidArgument(name_, "HOST:PORT", listen + " is no address to listen on");
    }
    const Result<int> port = acceptor_.Listen(listen);
    if (!port.ok()) {
      return port.error();
    }
    address_ = net::WithPort(listen, *port);
    thread_ = std::thread([this] {
      pthread_setname_np(pthread_self(), (std::string("agent ") + name_).c_str());
      io_.run();
    });
    return {};
  }

  const std::string& address() const { return address_; }
  const net::ConnectionLimiter& limiter() const { return limiter_; }

 private:
  void OnConnection(TcpSocket&& socket) {
    boost::system::error_code ignored;
    socket.set_option(boost::asio::ip::tcp::no_delay(true), ignored);
    ++connections_;
    handler_(std::move(socket), Slot(this, [](Impl* impl) { --impl->connections_; }));
  }

  const char* const name_;
  const ConnectionHandler handler_;
  const net::ConnectionLimiter limiter_;
  // This must outlive the context, whose pending handlers hold slots.
  std::size_t connections_ = 0;
  boost::asio::io_context io_{1};
  net::Acceptor acceptor_{io_, limiter_,
                          [this](TcpSocket&& socket) { OnConnection(std::move(socket)); }};
  std::string address_;
  std::thread thread_;
};

Listener::Listener(const char* name, net::Priority priority, RefusalWriter refusal,
                   ConnectionHandler handler)
    : impl_(std::make_unique<Impl>(name, priority, refusal, std::move(handler))) {}
Listener::~Listener() = default;

Status Listener::Listen(const std::string& listen) {
  return impl_->Listen(listen);
}

const std::string& Listener::address() const {
  return impl_->address();
}

const net::ConnectionLimiter& Listener::limiter() const {
  return impl_->limiter();
}

}  // namespace holdfast::agent
