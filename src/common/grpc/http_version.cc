#include "common/grpc/http_version.h"

#include <memory>

#include <openssl/err.h>
#include <openssl/ssl.h>

#include "common/base/check.h"

namespace holdfast::net {
namespace {

constexpr char kTlsHandshakeRecord = 0x16;
constexpr std::string_view kHttp2Method = "PRI ";

// The ALPN extension has a length of two bytes, and then names that each follow a length byte.
bool OffersHttp2(std::string_view alpn) {
  for (std::size_t at = 2; at < alpn.size();) {
    const std::size_t length = static_cast<unsigned char>(alpn[at]);
    if (alpn.substr(at + 1, length) == "h2") {
      return true;
    }
    at += 1 + length;
  }
  return false;
}

// Stores the version in the connection's application data, and aborts the handshake.
int OnClientHello(SSL* connection, int* /*alert*/, void* /*argument*/) {
  const unsigned char* alpn = nullptr;
  std::size_t size = 0;
  const bool is_http2 =
      SSL_client_hello_get0_ext(connection, TLSEXT_TYPE_application_layer_protocol_negotiation,
                                &alpn, &size) == 1 &&
      OffersHttp2({reinterpret_cast<const char*>(alpn), size});
  *static_cast<std::optional<HttpVersion>*>(SSL_get_app_data(connection)) =
      is_http2 ? HttpVersion::kHttp2 : HttpVersion::kHttp1;
  return SSL_CLIENT_HELLO_ERROR;
}

// OpenSSL reads a copy of the ClientHello, which may span several records.
std::optional<HttpVersion> DetectOverTls(std::string_view first) {
  static SSL_CTX* const context = [] {
    SSL_CTX* created = SSL_CTX_new(TLS_server_method());
    HF_CHECK(created != nullptr, "a TLS context can be created");
    SSL_CTX_set_client_hello_cb(created, OnClientHello, nullptr);
    return created;
  }();
  const std::unique_ptr<SSL, decltype(&SSL_free)> connection(SSL_new(context), SSL_free);
  BIO* input = BIO_new_mem_buf(first.data(), static_cast<int>(first.size()));
  BIO* output = BIO_new(BIO_s_null());
  HF_CHECK(connection != nullptr && input != nullptr && output != nullptr,
           "there is memory for a TLS connection");
  BIO_set_mem_eof_return(input, -1);  // The end of the bytes means that more will follow.
  SSL_set_bio(connection.get(), input, output);
  std::optional<HttpVersion> version;
  SSL_set_app_data(connection.get(), &version);
  const int error = SSL_get_error(connection.get(), SSL_accept(connection.get()));
  ERR_clear_error();
  if (error == SSL_ERROR_WANT_READ && first.size() < kDetectionBytesMax) {
    return std::nullopt;
  }
  return version.value_or(HttpVersion::kHttp2);
}

}  // namespace

std::optional<HttpVersion> DetectHttpVersion(std::string_view first) {
  if (first.starts_with(kTlsHandshakeRecord)) {
    return DetectOverTls(first);
  }
  if (first.starts_with(kHttp2Method)) {
    return HttpVersion::kHttp2;
  }
  if (kHttp2Method.starts_with(first)) {
    return std::nullopt;
  }
  const bool begins_with_method = first.front() >= 'A' && first.front() <= 'Z';
  return begins_with_method ? HttpVersion::kHttp1 : HttpVersion::kHttp2;
}

}  // namespace holdfast::net
