// Waits for a listening socket to become readable, and lets the limiter accept from it.
#include "common/net/acceptor.h"

#include <utility>

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/steady_timer.hpp>
#include <unistd.h>

#include "common/base/status_macros.h"
#include "common/net/listen.h"

namespace holdfast::net {

using boost::asio::ip::tcp;

class Acceptor::Socket {
 public:
  Socket(const Acceptor& owner, const ListeningSocket& socket)
      : limiter_(owner.limiter_),
        handler_(owner.handler_),
        protocol_(socket.is_ipv6 ? tcp::v6() : tcp::v4()),
        acceptor_(owner.io_, protocol_, socket.descriptor),
        retry_(owner.io_) {
    acceptor_.non_blocking(true);
    WaitForConnection();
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
  const Handler& handler_;
  const tcp protocol_;
  tcp::acceptor acceptor_;
  boost::asio::steady_timer retry_;
};

Acceptor::Acceptor(boost::asio::io_context& io, const ConnectionLimiter& limiter, Handler handler)
    : io_(io), limiter_(limiter), handler_(std::move(handler)) {}

Acceptor::~Acceptor() = default;

Result<int> Acceptor::Listen(const std::string& address, bool uses_all_addresses) {
  std::vector<ListeningSocket> sockets(1);
  if (uses_all_addresses) {
    HF_ASSIGN_OR_RETURN(sockets, ListenOnAll(address));
  } else {
    HF_ASSIGN_OR_RETURN(sockets.front(), net::Listen(address));
  }
  for (const ListeningSocket& socket : sockets) {
    sockets_.push_back(std::make_unique<Socket>(*this, socket));
  }
  return sockets.front().port;
}

void Acceptor::Close() {
  for (const auto& socket : sockets_) {
    socket->Close();
  }
}

}  // namespace holdfast::net
