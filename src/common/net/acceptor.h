// The accept loop of a listener that runs on Asio.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "common/net/connection_limiter.h"
#include "holdfast/result.h"

namespace boost::asio {
class any_io_executor;
class io_context;
template <typename Protocol, typename Executor>
class basic_stream_socket;
namespace ip {
class tcp;
}
}  // namespace boost::asio

namespace holdfast::net {

// This is boost::asio::ip::tcp::socket.
using TcpSocket =
    boost::asio::basic_stream_socket<boost::asio::ip::tcp, boost::asio::any_io_executor>;

// All methods belong to the thread of the io_context, which must not run after the acceptor is
// destroyed.
class Acceptor {
 public:
  using Handler = std::function<void(TcpSocket&&)>;

  // `handler` gets each connection that `limiter` admits. The limiter must outlive the acceptor.
  Acceptor(boost::asio::io_context& io, const ConnectionLimiter& limiter, Handler handler);
  ~Acceptor();
  Acceptor(const Acceptor&) = delete;
  Acceptor& operator=(const Acceptor&) = delete;

  // Listens on HOST:PORT and returns the port. Connections are accepted when the io_context runs.
  // `uses_all_addresses` chooses between net::ListenOnAll and net::Listen.
  Result<int> Listen(const std::string& address, bool uses_all_addresses = false);

  // Closes the listening sockets. The handler is not called afterwards.
  void Close();

 private:
  class Socket;

  boost::asio::io_context& io_;
  const ConnectionLimiter& limiter_;
  const Handler handler_;
  std::vector<std::unique_ptr<Socket>> sockets_;
};

}  // namespace holdfast::net
