// Waits for a listening socket to become readable, and lets the limiter accept from it.
#include "common/net/acceptor.h"

#include <utility>

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/steady_timer.hpp>
#include <unistd.h>

#include "common/net/listen.h"

namespace holdfast::net {

using boost::asio::ip::tcp;

class Acceptor::Impl {
 public:
  Impl(boost::asio::io_context& io, const ConnectionLimiter& limiter, Handler handler)
      : limiter_(limiter), handler_(std::move(handler)), acceptor_(io), retry_(io) {}

  Result<int> Listen(const std::string& address) {
    const Result<ListeningSocket> socket = net::Listen(address);
    if (!socket.ok()) {
      return socket.error();
    }
    protocol_ = socket->is_ipv6 ? tcp::v6() : tcp::v4();
    acceptor_.assign(protocol_, socket->descriptor);
    acceptor_.non_blocking(true);
    WaitForConnection();
    return socket->port;
  }

  void Close() {
    boost::system::error_code ignored;
    acceptor_.close(ignored);
    retry_.cancel();
  }

 private:
  void WaitForConnection() {
    acceptor_.async_wait(tcp::acceptor::wait_read,
                         [this](const boost::system::error_code& /*error*/) { Accept(); });
  }

  void Accept() {
    if (!acceptor_.is_open()) {
      return;
    }
    const ConnectionLimiter::Accepted accepted = limiter_.Accept(acceptor_.native_handle());
    if (accepted.retry_later) {
      retry_.expires_after(kAcceptRetryDelay);
      retry_.async_wait([this](const boost::system::error_code& /*error*/) { Accept(); });
      return;
    }
    WaitForConnection();
    if (accepted.descriptor < 0) {
      return;
    }
    tcp::socket socket(acceptor_.get_executor());
    boost::system::error_code error;
    socket.assign(protocol_, accepted.descriptor, error);
    if (error) {
      limiter_.Refuse(accepted.descriptor, error.message());
    } else {
      handler_(std::move(socket));
    }
  }

  const ConnectionLimiter& limiter_;
  const Handler handler_;
  tcp protocol_ = tcp::v4();
  tcp::acceptor acceptor_;
  boost::asio::steady_timer retry_;
};

Acceptor::Acceptor(boost::asio::io_context& io, const ConnectionLimiter& limiter, Handler handler)
    : impl_(std::make_unique<Impl>(io, limiter, std::move(handler))) {}

Acceptor::~Acceptor() = default;

Result<int> Acceptor::Listen(const std::string& address) {
  return impl_->Listen(address);
}

void Acceptor::Close() {
  impl_->Close();
}

}  // namespace holdfast::net
