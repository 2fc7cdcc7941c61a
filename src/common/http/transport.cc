// Implements Transport with Asio's socket, and TLS with tls::ServerSession. Asio's own TLS stream
// would keep 68 KiB of buffers for each connection, and compute its handshake on the loop.
#include "common/http/transport.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include <boost/asio/buffer.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/ssl/context.hpp>
#include <boost/asio/write.hpp>
#include <nghttp2/nghttp2.h>
#include <poll.h>

#include "common/http/connection.h"
#include "common/http/handshake_pool.h"
#include "common/tls/session/server_session.h"

namespace holdfast::http {
namespace {

namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;
using TlsState = tls::ServerSession::State;

// One read takes a usual flight of a handshake.
constexpr std::size_t kHandshakeReadBytes = 4096;
// A large response is encrypted in pieces of this size, so that it is never in memory twice.
constexpr std::size_t kEncryptBytesMax = std::size_t{64} << 10U;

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

class SocketTransport : public Transport {
 public:
  explicit SocketTransport(tcp::socket&& socket)
      : socket_(std::move(socket)),
        executor_(*socket_.get_executor().target<asio::io_context::executor_type>()) {
    error_code ignored;
    socket_.non_blocking(true, ignored);
  }

  const ssl_st* tls() override { return nullptr; }
  void Handshake(Owner owner) override { owner->OnEstablished(); }

  void Read(std::span<char> space, Owner owner) override {
    ReadSocket(space, [connection = std::move(owner)](const error_code& error, std::size_t bytes) {
      error ? connection->OnReadFailed(error == asio::error::eof) : connection->OnRead(bytes);
    });
  }

  bool Write(std::string_view first, std::string_view second, Connection& owner) override {
    return WriteSocket(first, second, owner,
                       [](const Owner& connection) { connection->OnWritten(); });
  }

  void ResumeLater(Owner owner) override {
    Post([connection = std::move(owner)] { connection->OnResumed(); });
  }

  // Asio could wait for this, but then every read of the socket would need a call of epoll_ctl.
  bool IsBroken() override { return HasEvent(0); }

  void ShutDownSending() override {
    error_code ignored;
    socket_.shutdown(tcp::socket::shutdown_send, ignored);
  }

  void Close() override {
    error_code ignored;
    socket_.close(ignored);
  }

 protected:
  template <typename Handler>
  void ReadSocket(std::span<char> space, Handler on_read) {
    socket_.async_read_some(asio::mutable_buffer(space.data(), space.size()), std::move(on_read));
  }

  // Returns true if both parts were written at once. Otherwise it calls `on_written` later, or
  // closes the connection.
  template <typename Handler>
  bool WriteSocket(std::string_view first, std::string_view second, Connection& owner,
                   Handler on_written) {
    // Most responses fit into the socket's buffer, and need no asynchronous operation. After an
    // error, that operation fails too, and reports it.
    const std::size_t sent = TryWrite(first, second);
    if (sent == first.size() + second.size()) {
      return true;
    }
    const std::size_t of_first = std::min(sent, first.size());
    asio::async_write(socket_, BuffersOf(first.substr(of_first), second.substr(sent - of_first)),
                      [connection = owner.shared_from_this(), on_written](const error_code& error,
                                                                          std::size_t /*bytes*/) {
                        error ? connection->Close() : on_written(connection);
                      });
    return false;
  }

  std::size_t TryWrite(std::string_view first, std::string_view second) {
    error_code ignored;
    return socket_.write_some(BuffersOf(first, second), ignored);
  }

  template <typename Task>
  void Post(Task task) {
    asio::post(executor_, std::move(task));
  }

  // Returns whether the socket has failed, or has one of these events of poll().
  bool HasEvent(short events) {
    pollfd state{socket_.native_handle(), events, 0};
    return poll(&state, 1, 0) > 0;
  }

 private:
  static std::array<asio::const_buffer, 2> BuffersOf(std::string_view first,
                                                     std::string_view second) {
    return {asio::const_buffer(first.data(), first.size()),
            asio::const_buffer(second.data(), second.size())};
  }

  tcp::socket socket_;
  // Posting to the socket's own executor, whose type is erased, costs several times as much.
  const asio::io_context::executor_type executor_;
};

// It keeps no buffer while it is idle.
class TlsTransport final : public SocketTransport {
 public:
  TlsTransport(tcp::socket&& socket, std::shared_ptr<asio::ssl::context> context,
               HandshakePool& pool, bool offers_http2)
      : SocketTransport(std::move(socket)),
        context_(std::move(context)),
        pool_(pool),
        offers_http2_(offers_http2) {}

  const ssl_st* tls() override { return session_->connection(); }

  // During the handshake, `unread_` may belong to another thread.
  std::size_t MemoryBytes() const override {
    return handshake_bytes_ > 0 ? handshake_bytes_
                                : net::kTlsSessionBytes + unread_.capacity() + sending_.capacity();
  }

  void Handshake(Owner owner) override {
    if (session_ != nullptr && session_->is_established()) {
      handshake_bytes_ = 0;
      return owner->OnEstablished();
    }
    owner->ReportMemory();
    unread_.resize(kHandshakeReadBytes);
    ReadSocket(unread_,
               [this, connection = std::move(owner)](const error_code& error, std::size_t bytes) {
                 // The client may have given up while it waited in the backlog.
                 if (error || (session_ == nullptr && HasEvent(POLLRDHUP))) {
                   return connection->Close();
                 }
                 pool_.Run(
                     stage_, BootNow(), [this, bytes] { ComputeStep(bytes); },
                     [this, connection](bool has_run) { FinishStep(connection, has_run); });
               });
  }

  void Read(std::span<char> space, Owner owner) override {
    if (!unread_.empty() || session_->state() != TlsState::kOpen) {
      return Post([this, space, connection = std::move(owner)] {
        Deliver(std::exchange(unread_, {}), space, connection);
      });
    }
    ReadSocket(space, [this, space, connection = std::move(owner)](const error_code& error,
                                                                   std::size_t bytes) {
      if (error) {
        return connection->OnReadFailed(false);  // Only close_notify ends the input of TLS.
      }
      thread_local std::string buffer;
      const std::size_t size = session_->DecryptInto({space.data(), bytes}, buffer, 0);
      // Reading produces only alerts, such as the refusal to renegotiate. Its client would wait for
      // that alert until the next response.
      if (!session_->outgoing().empty()) {
        return connection->OnReadFailed(false);
      }
      Deliver(std::string_view(buffer).substr(0, size), space, connection);
    });
  }

  bool Write(std::string_view first, std::string_view second, Connection& owner) override {
    unsent_ = {first, second};
    return SendUnsent(owner);
  }

 private:
  // This runs on a thread of the pool. A client that is silent or waits has no session yet.
  void ComputeStep(std::size_t bytes) {
    if (session_ == nullptr) {
      session_ = std::make_unique<tls::ServerSession>(std::move(context_));
      SSL_set_ex_data(session_->connection(), Http2MarkIndex(), offers_http2_ ? this : nullptr);
    }
    unread_.resize(session_->Decrypt(unread_, 0, bytes));
  }

  void FinishStep(const Owner& owner, bool has_run) {
    if (!has_run) {
      owner->RecordTimeout("the server to begin its handshake");
      return owner->Close();
    }
    sending_ = std::exchange(session_->outgoing(), {});
    // A step without a response has ended in the middle of a message.
    handshake_bytes_ = sending_.empty() ? net::kTlsPartialMessageBytes : net::kTlsHandshakeBytes;
    stage_ = sending_.empty() ? stage_ : HandshakePool::Stage::kBegun;
    if (!session_->is_established() && session_->state() != TlsState::kHandshake) {
      TryWrite(sending_, {});  // The alert tells the client why.
      return owner->Close();
    }
    const auto on_sent = [this](const Owner& connection) {
      std::string().swap(sending_);
      Handshake(connection);
    };
    if (WriteSocket(sending_, {}, *owner, on_sent)) {
      on_sent(owner);
    }
  }

  // Completes a read. A record that began in an earlier read can make `plaintext` too large for it.
  void Deliver(std::string_view plaintext, std::span<char> space, const Owner& owner) {
    const std::size_t size = plaintext.copy(space.data(), space.size());
    std::string(plaintext.substr(size)).swap(unread_);
    if (!plaintext.empty()) {
      owner->OnRead(size);
    } else if (session_->state() == TlsState::kOpen) {
      Read(space, owner);
    } else {
      owner->OnReadFailed(session_->state() == TlsState::kClosedByClient);
    }
  }

  // Returns true if all of `unsent_` was written at once.
  bool SendUnsent(Connection& owner) {
    while (!unsent_[0].empty() || !unsent_[1].empty()) {
      // A head and its body are joined, so that they share a record.
      thread_local std::string piece;
      piece.clear();
      for (std::string_view& part : unsent_) {
        const std::string_view taken = part.substr(0, kEncryptBytesMax - piece.size());
        piece.append(taken);
        part.remove_prefix(taken.size());
      }
      session_->Encrypt(piece);
      sending_ = std::exchange(session_->outgoing(), {});
      if (!WriteSocket(sending_, {}, owner, [this](const Owner& connection) {
            if (SendUnsent(*connection)) {
              connection->OnWritten();
            }
          })) {
        return false;
      }
    }
    std::string().swap(sending_);
    return true;
  }

  // During a step of the handshake, the session and `unread_` belong to a thread of the pool.
  std::unique_ptr<tls::ServerSession> session_;
  std::shared_ptr<asio::ssl::context> context_;  // The session takes it over.
  HandshakePool& pool_;
  const bool offers_http2_;
  HandshakePool::Stage stage_ = HandshakePool::Stage::kNew;
  std::size_t handshake_bytes_ = kHandshakeReadBytes;  // It is 0 once the handshake is over.
  std::string unread_;                                 // Plaintext that no read has taken yet.
  std::array<std::string_view, 2> unsent_;             // Plaintext of the current write.
  std::string sending_;                                // The ciphertext that the socket is writing.
};

}  // namespace

void PrepareTlsContext(asio::ssl::context& context) {
  SSL_CTX_set_alpn_select_cb(context.native_handle(), SelectProtocol, nullptr);
}

std::unique_ptr<Transport> MakeTransport(tcp::socket&& socket) {
  return std::make_unique<SocketTransport>(std::move(socket));
}

std::unique_ptr<Transport> MakeTlsTransport(tcp::socket&& socket,
                                            std::shared_ptr<asio::ssl::context> context,
                                            HandshakePool& pool, bool offers_http2) {
  return std::make_unique<TlsTransport>(std::move(socket), std::move(context), pool, offers_http2);
}

}  // namespace holdfast::http
