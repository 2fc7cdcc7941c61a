// One connection: reads a request, hands it over, sends the answer, and so on until an end.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "common/http/http_server.h"
#include "common/net/acceptor.h"

namespace holdfast::httpd {

using net::TcpSocket;

class Connection : public Exchange {
 public:
  virtual void Start() = 0;
  virtual void Close() = 0;
  // Nothing of a request has come since the last answer.
  virtual bool is_idle() const = 0;
  // The tick after which it takes longer than it may.
  virtual std::uint64_t deadline() const = 0;
  // What a connection past its deadline was waiting for; null if it was merely idle.
  virtual const char* waiting_for() const = 0;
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

// The status line and the header fields of a response, with the empty line.
std::string HeadOf(const HttpAnswer& answer, const std::string& date, bool close);

// In plain text if `tls` is null.
std::shared_ptr<Connection> MakeConnection(ConnectionHost& host, TcpSocket&& socket,
                                           bool from_this_machine, boost::asio::ssl::context* tls);

}  // namespace holdfast::httpd
