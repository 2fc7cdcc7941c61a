#include "common/grpc/http_version.h"

#include <memory>
#include <random>
#include <string>

#include <gtest/gtest.h>
#include <openssl/ssl.h>

namespace holdfast::net {
namespace {

// Returns the first bytes of an OpenSSL client. `alpn` has a length byte before each name.
std::string ClientHello(std::string_view alpn) {
  const std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> context(SSL_CTX_new(TLS_client_method()),
                                                                  SSL_CTX_free);
  const std::unique_ptr<SSL, decltype(&SSL_free)> client(SSL_new(context.get()), SSL_free);
  SSL_set_alpn_protos(client.get(), reinterpret_cast<const unsigned char*>(alpn.data()),
                      static_cast<unsigned>(alpn.size()));
  BIO* output = BIO_new(BIO_s_mem());
  SSL_set_bio(client.get(), BIO_new(BIO_s_mem()), output);
  SSL_connect(client.get());
  std::string hello(BIO_ctrl_pending(output), '\0');
  BIO_read(output, hello.data(), static_cast<int>(hello.size()));
  return hello;
}

TEST(HttpVersion, PlainTextIsDecidedByTheMethod) {
  EXPECT_EQ(DetectHttpVersion("PRI * HTTP/2.0\r\n"), HttpVersion::kHttp2);
  for (const char* first : {"GET /", "G", "POST /v1", "PUT", "PROPFIND"}) {
    EXPECT_EQ(DetectHttpVersion(first), HttpVersion::kHttp1) << first;
  }
  for (const char* first : {"", "P", "PR", "PRI"}) {
    EXPECT_EQ(DetectHttpVersion(first), std::nullopt) << first;
  }
  EXPECT_EQ(DetectHttpVersion("*1\r\n$4\r\nPING\r\n"), HttpVersion::kHttp2);
}

TEST(HttpVersion, TlsIsDecidedByAlpn) {
  EXPECT_EQ(DetectHttpVersion(ClientHello("\002h2")), HttpVersion::kHttp2);
  EXPECT_EQ(DetectHttpVersion(ClientHello("\010grpc-exp\002h2")), HttpVersion::kHttp2);
  EXPECT_EQ(DetectHttpVersion(ClientHello("\010http/1.1\002h2")), HttpVersion::kHttp2);
  EXPECT_EQ(DetectHttpVersion(ClientHello("\010http/1.1")), HttpVersion::kHttp1);
  EXPECT_EQ(DetectHttpVersion(ClientHello("\003h2c")), HttpVersion::kHttp1);
  EXPECT_EQ(DetectHttpVersion(ClientHello("")), HttpVersion::kHttp1);
}

TEST(HttpVersion, WaitsForTheWholeClientHello) {
  const std::string hello = ClientHello("\010http/1.1");
  for (std::size_t size = 0; size < hello.size(); ++size) {
    EXPECT_EQ(DetectHttpVersion(hello.substr(0, size)), std::nullopt) << size;
  }
}

TEST(HttpVersion, ReadsAClientHelloOfManyRecords) {
  constexpr std::size_t kRecordHeader = 5;
  const std::string hello = ClientHello("\010http/1.1");
  std::string records;
  for (std::size_t at = kRecordHeader; at < hello.size(); at += 16) {
    const std::string piece = hello.substr(at, 16);
    records += hello.substr(0, 3) + '\0' + static_cast<char>(piece.size()) + piece;
  }
  EXPECT_EQ(DetectHttpVersion(records), HttpVersion::kHttp1);
}

TEST(HttpVersion, DecidesForDamagedBytesAtTheLimit) {
  const std::string hello = ClientHello("\010grpc-exp\002h2");
  std::mt19937 random(1);  // NOLINT(cert-msc32-c,cert-msc51-cpp): the test must be repeatable.
  for (int round = 0; round < 500; ++round) {
    std::string damaged = hello;
    damaged[random() % damaged.size()] = static_cast<char>(random());
    damaged.resize(kDetectionBytesMax);
    EXPECT_NE(DetectHttpVersion(damaged), std::nullopt) << round;
  }
}

}  // namespace
}  // namespace holdfast::net
