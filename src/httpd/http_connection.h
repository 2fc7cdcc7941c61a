// One connection: reads a request, hands it over, sends the answer, and so on until an end.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "httpd/http_server.h"

namespace boost::asio {
class any_io_executor;
template <typename Protocol, typename Executor>
class basic_stream_socket;
namespace ip {
class tcp;
}
}  // namespace boost::asio

namespace holdfast::httpd {

// boost::asio::ip::tcp::socket
using TcpSocket =
    boost::asio::basic_stream_socket<boost::asio::ip::tcp, boost::asio::any_io_executor>;

class Connection : public Exchange {
 public:
  virtual void Start() = 0;
  virtual void Close() = 0;
  // Nothing of a request has come since the last answer.
  virtual bool is_idle() const = 0;
  // The tick after which it takes longer than it may.
  virtual std::uint64_t deadline() const = 0;
};

// What a connection sees of the server, which outlives it.
class ConnectionHost {
 public:
  virtual ~ConnectionHost() = default;
  virtual RequestHandler& handler() = 0;
  virtual void OnClosed(const std::shared_ptr<Connection>& connection) = 0;
  virtual bool stopping() const = 0;
  virtual std::uint64_t tick() const = 0;  // in seconds
  virtual const std::string& date() const = 0;
};

// In plain text if `tls` is null.
std::shared_ptr<Connection> MakeConnection(ConnectionHost& host, TcpSocket&& socket,
                                           bool from_this_machine, boost::asio::ssl::context* tls);

}  // namespace holdfast::httpd
