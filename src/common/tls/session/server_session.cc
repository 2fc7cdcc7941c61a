// Runs OpenSSL over the session's own buffers. Writing to memory never blocks, so the only reason
// for which a call has to be repeated is that it needs more input.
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

// OpenSSL's own memory BIO would copy and clear each byte once more, and never shrink.
BIO_METHOD* MakeBioMethod(int (*read)(BIO*, char*, std::size_t, std::size_t*),
                          int (*write)(BIO*, const char*, std::size_t, std::size_t*)) {
  BIO_METHOD* method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "session");
  HF_CHECK(method != nullptr, "memory for a TLS session");
  BIO_meth_set_read_ex(method, read);
  BIO_meth_set_write_ex(method, write);
  // NOLINTNEXTLINE(google-runtime-int): These are OpenSSL's types.
  BIO_meth_set_ctrl(method, [](BIO* /*bio*/, int command, long /*number*/, void* /*pointer*/) {
    return command == BIO_CTRL_FLUSH ? 1L : 0L;
  });
  return method;
}

}  // namespace

bool StartsHandshake(std::string_view bytes) {
  return !bytes.empty() && bytes[0] == SSL3_RT_HANDSHAKE &&
         (bytes.size() == 1 || bytes[1] == SSL3_VERSION_MAJOR);
}

ServerSession::ServerSession(std::shared_ptr<boost::asio::ssl::context> context)
    : context_(std::move(context)), connection_(SSL_new(context_->native_handle())) {
  static const BIO_METHOD* const method = MakeBioMethod(
      [](BIO* bio, char* space, std::size_t size, std::size_t* copied) {
        std::string_view& received = static_cast<ServerSession*>(BIO_get_data(bio))->received_;
        *copied = received.copy(space, size);
        received.remove_prefix(*copied);
        // An empty buffer is not the end of the input.
        *copied == 0 ? BIO_set_retry_read(bio) : BIO_clear_retry_flags(bio);
        return *copied == 0 ? 0 : 1;
      },
      [](BIO* bio, const char* bytes, std::size_t size, std::size_t* copied) {
        static_cast<ServerSession*>(BIO_get_data(bio))->outgoing_.append(bytes, size);
        *copied = size;
        return 1;
      });
  BIO* buffers = BIO_new(method);
  HF_CHECK(connection_ != nullptr && buffers != nullptr, "memory for a TLS session");
  BIO_set_data(buffers, this);
  BIO_set_init(buffers, 1);
  SSL_set_bio(connection_, buffers, buffers);
  SSL_set_accept_state(connection_);
  // With a renegotiation, a write could need input, and a client could change its certificate.
  SSL_set_options(connection_, SSL_OP_NO_RENEGOTIATION);
  // Encrypt writes all of its records in one call, whatever the context says.
  SSL_clear_mode(connection_, SSL_MODE_ENABLE_PARTIAL_WRITE);
  // An idle connection then keeps no record buffers.
  SSL_set_mode(connection_, SSL_MODE_AUTO_RETRY | SSL_MODE_RELEASE_BUFFERS);
}

ServerSession::~ServerSession() {
  SSL_free(connection_);
}

std::size_t ServerSession::Decrypt(std::string& buffer, std::size_t offset, std::size_t size) {
  // The plaintext of a record that began earlier would overwrite bytes that are not read yet.
  thread_local std::string ciphertext;
  return DecryptInto(ciphertext.assign(buffer, offset, size), buffer, offset);
}

std::size_t ServerSession::DecryptInto(std::string_view received, std::string& buffer,
                                       std::size_t offset) {
  if (received.empty() || (state_ != State::kHandshake && state_ != State::kOpen)) {
    return 0;
  }
  // OpenSSL would wait for five bytes, and then report only a wrong version.
  if (!std::exchange(received_any_, true) && !StartsHandshake(received)) {
    state_ = State::kNotTls;
    return 0;
  }
  received_ = received;
  if (state_ == State::kHandshake) {
    Handshake();
  }
  const std::size_t decrypted = ReadRecords(buffer, offset);
  received_ = {};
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
  while (state_ == State::kOpen && (!received_.empty() || SSL_pending(connection_) > 0)) {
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
  if (plaintext.empty() || !CanSend()) {
    return;
  }
  std::size_t written = 0;
  ERR_clear_error();
  if (const int result = SSL_write_ex(connection_, plaintext.data(), plaintext.size(), &written);
      result != 1) {
    HandleFailure(result);
    state_ = State::kFailed;
  }
}

void ServerSession::Shutdown() {
  if (CanSend()) {
    shut_down_ = true;
    SSL_shutdown(connection_);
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

}  // namespace holdfast::tls
