#include "tools/bench/dialer.h"

#include <array>
#include <system_error>
#include <utility>

#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/socket.h>
#include <sys/time.h>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "common/tls/trust_anchors.h"

namespace holdfast::bench {
namespace {

// Returns the reason of this thread's first OpenSSL error, and forgets all of them.
std::string TakeOpenSslReason() {
  const auto code = ERR_get_error();
  ERR_clear_error();
  if (ERR_SYSTEM_ERROR(code)) {
    return std::generic_category().message(ERR_GET_REASON(code));
  }
  const char* reason = ERR_reason_error_string(code);
  return reason == nullptr ? "the server closed the connection" : reason;
}

Error TlsError() {
  return UnavailableError("TLS: " + TakeOpenSslReason());
}

void FeedCiphertext(SSL* session, std::string_view bytes) {
  const int size = static_cast<int>(bytes.size());
  HF_CHECK(BIO_write(SSL_get_rbio(session), bytes.data(), size) == size, "a memory BIO grows");
}

void TakeCiphertext(SSL* session, std::string& out) {
  BIO* written = SSL_get_wbio(session);
  const std::size_t size = BIO_ctrl_pending(written);
  out.resize(out.size() + size);
  BIO_read(written, out.data() + out.size() - size, static_cast<int>(size));
}

Result<FileDescriptor> ConnectToHost(const std::string& host, const std::string& port,
                                     Duration timeout) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (const int code = getaddrinfo(host.c_str(), port.c_str(), &hints, &found); code != 0) {
    return UnavailableError(gai_strerror(code));
  }
  const std::unique_ptr<addrinfo, void (*)(addrinfo*)> addresses(found, freeaddrinfo);
  const std::int64_t millis = ToMillis(timeout);
  const timeval limit{millis / 1000, millis % 1000 * 1000};
  const int on = 1;
  Error error;
  for (const addrinfo* address = found; address != nullptr; address = address->ai_next) {
    FileDescriptor socket(::socket(address->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
    setsockopt(socket.get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    setsockopt(socket.get(), SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
    // On Linux, this also limits connect().
    setsockopt(socket.get(), SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit);
    if (connect(socket.get(), address->ai_addr, address->ai_addrlen) == 0) {
      return socket;
    }
    error = SocketError("connect");
  }
  return error;
}

class TlsCipher final : public Cipher {
 public:
  explicit TlsCipher(SSL* session) : session_(session) {}

  Status Encrypt(std::string_view plaintext, std::string& out) override {
    if (SSL_write(session_.get(), plaintext.data(), static_cast<int>(plaintext.size())) <= 0) {
      return TlsError();
    }
    TakeCiphertext(session_.get(), out);
    return {};
  }

  Status Decrypt(std::string_view ciphertext, std::string& out) override {
    FeedCiphertext(session_.get(), ciphertext);
    // The buffer holds the largest record, so OpenSSL never keeps plain text back.
    std::array<char, SSL3_RT_MAX_PLAIN_LENGTH> record;
    while (BIO_ctrl_pending(SSL_get_rbio(session_.get())) > 0) {
      const int size = SSL_read(session_.get(), record.data(), static_cast<int>(record.size()));
      if (size > 0) {
        out.append(record.data(), static_cast<std::size_t>(size));
      } else if (SSL_get_error(session_.get(), size) != SSL_ERROR_WANT_READ) {
        return TlsError();
      }
    }
    return {};
  }

 private:
  const std::unique_ptr<SSL, OpenSslDeleter> session_;
};

// The session uses memory instead of the socket, so that LoadLoop does all I/O afterwards.
Status StartTls(SSL_CTX* context, std::string host, ClientSocket& socket) {
  SSL* session = SSL_new(context);
  socket.tls = std::make_unique<TlsCipher>(session);
  HF_CHECK(session != nullptr, "OpenSSL has memory");
  SSL_set_bio(session, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
  if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(session), host.c_str()) != 1) {
    SSL_set1_host(session, host.c_str());
    SSL_ctrl(session, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name, host.data());
  }
  for (;;) {
    const int result = SSL_connect(session);
    if (result != 1 && SSL_get_error(session, result) != SSL_ERROR_WANT_READ) {
      return TlsError();
    }
    std::string bytes;
    TakeCiphertext(session, bytes);
    if (Status sent = SendAll(socket.descriptor, bytes); !sent.ok() || result == 1) {
      return sent;
    }
    bytes.clear();
    if (Status received = Receive(socket.descriptor, bytes); !received.ok()) {
      return received.error().WithContext("TLS");
    }
    FeedCiphertext(session, bytes);
  }
}

}  // namespace

void OpenSslDeleter::operator()(ssl_ctx_st* context) const {
  SSL_CTX_free(context);
}

void OpenSslDeleter::operator()(ssl_st* session) const {
  SSL_free(session);
}

Result<Dialer> Dialer::Create(const std::optional<tls::TlsFiles>& tls) {
  Dialer dialer;
  if (!tls.has_value()) {
    return dialer;
  }
  dialer.context_.reset(SSL_CTX_new(TLS_client_method()));
  SSL_CTX* context = dialer.context_.get();
  if (context == nullptr) {
    return TlsError();
  }
  const auto unusable = [](const char* field, const std::string& path) {
    return InvalidArgument(field, "a PEM file", path + ": " + TakeOpenSslReason());
  };
  SSL_CTX_set_verify(context, SSL_VERIFY_PEER, nullptr);
  holdfast::tls::AllowIntermediateAnchors(context);
  if ((tls->ca.empty() ? SSL_CTX_set_default_verify_paths(context)
                       : SSL_CTX_load_verify_file(context, tls->ca.c_str())) != 1) {
    return unusable("ca", tls->ca);
  }
  if (tls->certificate.empty() && tls->key.empty()) {
    return dialer;
  }
  if (SSL_CTX_use_certificate_chain_file(context, tls->certificate.c_str()) != 1) {
    return unusable("cert", tls->certificate);
  }
  if (SSL_CTX_use_PrivateKey_file(context, tls->key.c_str(), SSL_FILETYPE_PEM) != 1) {
    return unusable("key", tls->key);
  }
  return dialer;
}

Result<ClientSocket> Dialer::Dial(const std::string& endpoint, Duration timeout) const {
  const std::size_t colon = endpoint.rfind(':');
  std::string host = endpoint.substr(0, colon);
  if (host.starts_with('[') && host.ends_with(']')) {
    host = host.substr(1, host.size() - 2);
  }
  const std::string context = "cannot connect to " + endpoint;
  Result<FileDescriptor> descriptor = ConnectToHost(host, endpoint.substr(colon + 1), timeout);
  if (!descriptor.ok()) {
    return descriptor.error().WithContext(context);
  }
  ClientSocket socket{std::move(*descriptor)};
  if (context_ != nullptr) {
    if (const Status started = StartTls(context_.get(), host, socket); !started.ok()) {
      return started.error().WithContext(context);
    }
  }
  return socket;
}

}  // namespace holdfast::bench
