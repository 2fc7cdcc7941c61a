// The socket of a Connection, with or without TLS. It is all the I/O that a connection does, so
// that tests can replace it. This header is internal to the server.
#pragma once

#include <memory>
#include <span>
#include <string_view>

#include "common/net/acceptor.h"

struct ssl_st;
namespace boost::asio::ssl {
class context;
}

namespace holdfast::http {

class Connection;
class HandshakePool;

// An operation keeps its connection alive, and reports to it later. One read and one write may be
// pending at a time. A failed handshake or write closes the connection.
class Transport {
 public:
  using Owner = std::shared_ptr<Connection>;

  virtual ~Transport() = default;

  // The TLS session, which has the client's certificate. It is null for plain text. This may be
  // called from OnEstablished on.
  virtual const ssl_st* tls() = 0;
  // Leads to OnEstablished. Only TLS has a handshake.
  virtual void Handshake(Owner owner) = 0;
  // Leads to OnRead or OnReadFailed.
  virtual void Read(std::span<char> space, Owner owner) = 0;
  // Returns true if both parts were written at once. Otherwise they must stay valid until
  // OnWritten.
  virtual bool Write(std::string_view first, std::string_view second, Connection& owner) = 0;
  // Leads to OnResumed, after the events that are ready now.
  virtual void ResumeLater(Owner owner) = 0;
  // Returns whether the socket was reset, or has failed a keepalive probe.
  virtual bool IsBroken() = 0;
  // Estimates the memory of TLS.
  virtual std::size_t MemoryBytes() const { return 0; }
  virtual void ShutDownSending() = 0;
  virtual void Close() = 0;
};

std::unique_ptr<Transport> MakeTransport(net::TcpSocket&& socket);

// This must be called before the first transport uses the context.
void PrepareTlsContext(boost::asio::ssl::context& context);
// With `offers_http2`, TLS selects HTTP/2 if the client does.
std::unique_ptr<Transport> MakeTlsTransport(net::TcpSocket&& socket,
                                            std::shared_ptr<boost::asio::ssl::context> context,
                                            HandshakePool& pool, bool offers_http2);

}  // namespace holdfast::http
