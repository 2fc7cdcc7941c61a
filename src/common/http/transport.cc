// Implements Transport with Asio's socket and TLS stream.
#include "common/http/transport.h"

#include <algorithm>
#include <array>
#include <utility>

#include <boost/asio/buffer.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/ssl/stream.hpp>
#include <boost/asio/write.hpp>
#include <nghttp2/nghttp2.h>
#include <poll.h>

#include "common/http/connection.h"

namespace holdfast::http {
namespace {

namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;

// All listeners share one TLS context, so a session that may use HTTP/2 is marked in this slot.
int Http2MarkIndex() {
  static const int index = SSL_get_ex_new_index(0, nullptr, nullptr, nullptr, nullptr);
  return index;
}

int SelectProtocol(SSL* session, const unsigned char** selected, unsigned char* selected_size,
                   const unsigned char* offered, unsigned offered_size, void* /*unused*/) {
  const bool is_selected = SSL_get_ex_data(session, Http2MarkIndex()) != nullptr &&
                           nghttp2_select_next_protocol(const_cast<unsigned char**>(selected),
                                                        selected_size, offered, offered_size) >= 0;
  return is_selected ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_NOACK;
}

class SocketTransport final : public Transport {
 public:
  SocketTransport(tcp::socket&& socket, asio::ssl::context* tls_context, bool offers_http2)
      : socket_(std::move(socket)),
        executor_(*socket_.get_executor().target<asio::io_context::executor_type>()),
        tls_(tls_context == nullptr ? nullptr
                                    : std::make_unique<TlsStream>(socket_, *tls_context)) {
    error_code ignored;
    socket_.non_blocking(true, ignored);
    if (tls_context != nullptr && offers_http2) {
      SSL_CTX_set_alpn_select_cb(tls_context->native_handle(), SelectProtocol, nullptr);
      SSL_set_ex_data(tls_->native_handle(), Http2MarkIndex(), this);
    }
  }

  const ssl_st* tls() override { return tls_ == nullptr ? nullptr : tls_->native_handle(); }

  void Handshake(Owner owner) override {
    tls_->async_handshake(asio::ssl::stream_base::server,
                          [connection = std::move(owner)](const error_code& error) {
                            error ? connection->Close() : connection->OnEstablished();
                          });
  }

  void Read(std::span<char> space, Owner owner) override {
    const asio::mutable_buffer buffer(space.data(), space.size());
    auto on_read = [connection = std::move(owner)](const error_code& error, std::size_t bytes) {
      error ? connection->OnReadFailed(error == asio::error::eof) : connection->OnRead(bytes);
    };
    if (tls_ != nullptr) {
      return tls_->async_read_some(buffer, std::move(on_read));
    }
    socket_.async_read_some(buffer, std::move(on_read));
  }

  bool Write(std::string_view first, std::string_view second, Connection& owner) override {
    std::array<asio::const_buffer, 2> parts = {asio::const_buffer(first.data(), first.size()),
                                               asio::const_buffer(second.data(), second.size())};
    if (tls_ == nullptr) {
      // Most responses fit into the socket's buffer, and need no asynchronous operation. After an
      // error, that operation fails too, and reports it.
      error_code ignored;
      const std::size_t sent = socket_.write_some(parts, ignored);
      if (sent == first.size() + second.size()) {
        return true;
      }
      const std::size_t of_first = std::min(sent, first.size());
      parts = {parts[0] + of_first, parts[1] + (sent - of_first)};
    }
    auto on_written = [connection = owner.shared_from_this()](const error_code& error,
                                                              std::size_t /*bytes*/) {
      error ? connection->Close() : connection->OnWritten();
    };
    if (tls_ != nullptr) {
      asio::async_write(*tls_, parts, std::move(on_written));
    } else {
      asio::async_write(socket_, parts, std::move(on_written));
    }
    return false;
  }

  void ResumeLater(Owner owner) override {
    asio::post(executor_, [connection = std::move(owner)] { connection->OnResumed(); });
  }

  // Asio could wait for this, but then every read of the socket would need a call of epoll_ctl.
  bool IsBroken() override {
    pollfd state{socket_.native_handle(), 0, 0};
    return poll(&state, 1, 0) > 0;
  }

  void ShutDownSending() override {
    error_code ignored;
    socket_.shutdown(tcp::socket::shutdown_send, ignored);
  }

  void Close() override {
    error_code ignored;
    socket_.close(ignored);
  }

 private:
  using TlsStream = asio::ssl::stream<tcp::socket&>;

  tcp::socket socket_;
  // Posting to the socket's own executor, whose type is erased, costs several times as much.
  const asio::io_context::executor_type executor_;
  const std::unique_ptr<TlsStream> tls_;  // It wraps the socket, and is null for plain text.
};

}  // namespace

std::unique_ptr<Transport> MakeTransport(tcp::socket&& socket, asio::ssl::context* tls_context,
                                         bool offers_http2) {
  return std::make_unique<SocketTransport>(std::move(socket), tls_context, offers_http2);
}

}  // namespace holdfast::http
