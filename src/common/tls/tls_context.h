// TLS files as OpenSSL sees them: the context of the HTTP listener, whether files fit together, and
// when a certificate ends.
#pragma once

#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "common/base/time.h"
#include "common/tls/server_credentials.h"
#include "common/tls/session/server_session.h"
#include "common/tls/tls_files.h"
#include "holdfast/result.h"

namespace holdfast::tls {

struct TlsContextDeleter {
  void operator()(boost::asio::ssl::context* context) const;
};
using TlsContext = std::unique_ptr<boost::asio::ssl::context, TlsContextDeleter>;

// With a CA, clients must have a certificate that it signed. kInvalidArgument names the option
// whose file cannot be used: `section` and "cert", "key" or `ca_name`.
Result<TlsContext> MakeTlsContext(const TlsFiles& files, const std::string& section = "tls",
                                  const std::string& ca_name = "client_ca");
// The same check, for the listeners of gRPC. All empty without a certificate.
Result<PemData> ReadTlsFiles(const TlsFiles& files, const std::string& section = "tls",
                             const std::string& ca_name = "client_ca");
Status CheckTlsFiles(const TlsFiles& files, const std::string& section,
                     const std::string& ca_name = "ca");
// From now on, of the first certificate in the file; nothing: it cannot be read.
std::optional<Duration> LifeLeft(const std::string& certificate_path);
// Connects to HOST:PORT, and returns OpenSSL's reason for refusing its certificate, which gRPC does
// not pass on. It is empty if there is none. Without a CA file, the system's CAs are trusted.
std::string WhyUntrusted(const std::string& endpoint, const std::string& ca_path);

// Creates the sessions of a listener with its current certificate. Thread-safe.
class ServerSessionFactory {
 public:
  explicit ServerSessionFactory(TlsFiles files) : files_(std::move(files)) {}

  // Reads the files for all later sessions. If they cannot be used, the previous ones stay in use.
  Status Reload();
  // Reload must have succeeded once.
  std::unique_ptr<ServerSession> CreateSession() const;

 private:
  const TlsFiles files_;
  mutable std::mutex mutex_;
  std::shared_ptr<boost::asio::ssl::context> context_;
};

}  // namespace holdfast::tls
