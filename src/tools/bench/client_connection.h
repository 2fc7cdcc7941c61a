// The connections of the load generators that can use TLS. They run on LoadLoop, and make one
// system call to send and one to receive, with or without TLS.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/file_descriptor.h"
#include "common/base/time.h"
#include "common/tls/tls_files.h"
#include "holdfast/result.h"
#include "tools/load/load_loop.h"

struct ssl_ctx_st;
struct ssl_st;

namespace holdfast::bench {

struct OpenSslDeleter {
  void operator()(ssl_ctx_st* context) const;
  void operator()(ssl_st* session) const;
};

// A connected socket whose TLS handshake, if it has one, is complete.
struct ClientSocket {
  FileDescriptor descriptor;
  std::unique_ptr<ssl_st, OpenSslDeleter> tls = {};
};

// Returns the files of a client that trusts this CA and has no certificate of its own.
inline tls::TlsFiles TrustOnly(const std::string& ca) {
  return {.certificate = {}, .key = {}, .ca = ca};
}

// Opens the connections of one load.
class Dialer {
 public:
  // Without `tls`, connections are in plain text. Without a CA, the system's roots are trusted.
  // Fails with kInvalidArgument if a file cannot be used.
  static Result<Dialer> Create(const std::optional<tls::TlsFiles>& tls);

  // Connects to HOST:PORT and verifies its certificate. Each step blocks for at most `timeout`.
  // Fails with kUnavailable.
  Result<ClientSocket> Dial(const std::string& endpoint, Duration timeout = Seconds(20)) const;

 private:
  std::unique_ptr<ssl_ctx_st, OpenSslDeleter> context_;
};

// A connection whose subclass reads and writes only plain text.
class ClientConnection : public LoadConnection {
 public:
  explicit ClientConnection(ClientSocket socket);

  // Sends what was appended to requests() outside of OnResponses.
  Status SendRequests(LoadLoop& loop);

 protected:
  std::string& requests() { return tls_ == nullptr ? out() : plain_out_; }
  // Removes every complete response from the front of `in`. The requests that it appends are sent
  // together when it returns.
  virtual Status OnResponses(std::string_view& in, LoadTime now) = 0;

 private:
  Status OnInput(std::string_view& in, LoadTime now) final;
  Status EncryptRequests();

  const std::unique_ptr<ssl_st, OpenSslDeleter> tls_;
  std::string plain_in_;
  std::string plain_out_;
};

}  // namespace holdfast::bench
