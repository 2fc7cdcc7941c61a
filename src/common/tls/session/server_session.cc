// Runs OpenSSL between two memory buffers. Writing to memory never blocks, so the only reason for
// which a call has to be repeated is that it needs more input.
#include "common/tls/session/server_session.h"

#include <utility>

#include <boost/asio/ssl/context.hpp>
#include <openssl/err.h>
#include <openssl/ssl.h>

#include "common/base/check.h"

namespace holdfast::tls {
namespace {

// Decrypt enlarges a buffer that it has filled by this much.
constexpr std::size_t kBufferGrowthBytes = std::size_t{4} << 10U;

}  // namespace

bool StartsHandshake(std::string_view bytes) {
  return !bytes.empty() && bytes[0] == SSL3_RT_HANDSHAKE &&
         (bytes.size() == 1 || bytes[1] == SSL3_VERSION_MAJOR);
}

ServerSession::ServerSession(std::shared_ptr<boost::asio::ssl::context> context)
    : context_(std::move(context)), connection_(SSL_new(context_->native_handle())) {
  BIO* received = BIO_new(BIO_s_mem());
  BIO* to_send = BIO_new(BIO_s_mem());
  HF_CHECK(connection_ != nullptr && received != nullptr && to_send != nullptr,
           "memory for a TLS session");
  BIO_set_mem_eof_return(received, -1);  // An empty buffer is not the end of the input.
  SSL_set_bio(connection_, received, to_send);
  SSL_set_accept_state(connection_);
  // With a renegotiation, a write could need input, and a client could change its certificate.
  SSL_set_options(connection_, SSL_OP_NO_RENEGOTIATION);
  // An idle connection then keeps no record buffers.
  SSL_set_mode(connection_, SSL_MODE_AUTO_RETRY | SSL_MODE_RELEASE_BUFFERS);
}

ServerSession::~ServerSession() {
  SSL_free(connection_);
}

std::size_t ServerSession::Decrypt(std::string& buffer, std::size_t offset, std::size_t size) {
  const std::string_view received = std::string_view(buffer).substr(offset, size);
  if (received.empty() || (state_ != State::kHandshake && state_ != State::kOpen)) {
    return 0;
  }
  // OpenSSL would wait for five bytes, and then report only a wrong version.
  if (!std::exchange(received_any_, true) && !StartsHandshake(received)) {
    state_ = State::kNotTls;
    return 0;
  }
  std::size_t copied = 0;
  BIO_write_ex(SSL_get_rbio(connection_), received.data(), received.size(), &copied);
  HF_CHECK(copied == received.size(), "memory for the input of a TLS session");
  const bool was_established = established_;
  if (state_ == State::kHandshake) {
    Handshake();
  }
  const std::size_t decrypted = ReadRecords(buffer, offset);
  CollectOutgoing();
  if (!was_established && established_) {
    // A memory buffer never shrinks, and this one has held the certificates.
    BIO* smaller = BIO_new(BIO_s_mem());
    HF_CHECK(smaller != nullptr, "memory for a TLS session");
    SSL_set0_wbio(connection_, smaller);
  }
  return decrypted;
}

void ServerSession::Handshake() {
  ERR_clear_error();
  if (const int result = SSL_do_handshake(connection_); result != 1) {
    HandleFailure(result);
    return;
  }
  state_ = State::kOpen;
  established_ = true;
}

std::size_t ServerSession::ReadRecords(std::string& buffer, std::size_t offset) {
  std::size_t end = offset;
  while (state_ == State::kOpen) {
    if (end == buffer.size()) {
      buffer.resize(end + kBufferGrowthBytes);
    }
    std::size_t size = 0;
    ERR_clear_error();
    if (const int result = SSL_read_ex(connection_, &buffer[end], buffer.size() - end, &size);
        result != 1) {
      HandleFailure(result);
      break;
    }
    end += size;
  }
  return end - offset;
}

void ServerSession::Encrypt(std::string_view plaintext) {
  // Writing one record at a time keeps the memory buffer small, which never shrinks.
  while (!plaintext.empty() && CanSend()) {
    const std::string_view record = plaintext.substr(0, SSL3_RT_MAX_PLAIN_LENGTH);
    std::size_t written = 0;
    ERR_clear_error();
    if (const int result = SSL_write_ex(connection_, record.data(), record.size(), &written);
        result != 1) {
      HandleFailure(result);
      state_ = State::kFailed;
    }
    plaintext.remove_prefix(written);
    CollectOutgoing();
  }
}

void ServerSession::Shutdown() {
  if (CanSend()) {
    shut_down_ = true;
    SSL_shutdown(connection_);
    CollectOutgoing();
  }
}

bool ServerSession::HasPartialRecord() const {
  return state_ == State::kOpen && SSL_has_pending(connection_) == 1;
}

// OpenSSL allows neither a write nor a shutdown after a fatal error.
bool ServerSession::CanSend() const {
  return established_ && state_ != State::kFailed && !shut_down_;
}

// SSL_get_error is reliable only if the thread's error queue was empty before the failed call.
void ServerSession::HandleFailure(int result) {
  const int error = SSL_get_error(connection_, result);
  if (error == SSL_ERROR_WANT_READ) {
    return;
  }
  if (error == SSL_ERROR_ZERO_RETURN && established_) {
    state_ = State::kClosedByClient;
    return;
  }
  state_ = State::kFailed;
  const char* reason = ERR_reason_error_string(ERR_peek_last_error());
  error_ = error == SSL_ERROR_SSL && reason != nullptr ? reason : "the client ended the session";
  if (const auto verified = SSL_get_verify_result(connection_); verified != X509_V_OK) {
    error_.append(": ").append(X509_verify_cert_error_string(verified));
  }
  ERR_clear_error();
}

void ServerSession::CollectOutgoing() {
  BIO* to_send = SSL_get_wbio(connection_);
  if (const std::size_t size = BIO_ctrl_pending(to_send); size > 0) {
    const std::size_t offset = outgoing_.size();
    outgoing_.resize(offset + size);
    std::size_t copied = 0;
    BIO_read_ex(to_send, &outgoing_[offset], size, &copied);
    HF_CHECK(copied == size, "a memory buffer returns all that it holds");
  }
}

}  // namespace holdfast::tls
