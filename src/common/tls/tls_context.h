// Loads TLS files with OpenSSL, to build the context of an HTTP server, to validate the files, or
// to read when a certificate expires.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "common/base/time.h"
#include "common/tls/server_credentials.h"
#include "common/tls/tls_files.h"
#include "holdfast/result.h"

namespace boost::asio::ssl {
class context;
}
namespace holdfast::tls {

struct TlsContextDeleter {
  void operator()(boost::asio::ssl::context* context) const;
};
using TlsContext = std::unique_ptr<boost::asio::ssl::context, TlsContextDeleter>;

// Builds a server context for TLS 1.2 and newer. If there is a CA, clients must present a
// certificate that it signed. A file that cannot be used gives kInvalidArgument, whose field is the
// option that named the file: `section`, a dot, and "cert", "key" or `ca_name`.
Result<TlsContext> MakeTlsContext(const TlsFiles& files, const std::string& section = "tls",
                                  const std::string& ca_name = "client_ca");

// Validates the files in the same way and returns their contents, for a gRPC server. An empty path
// gives empty content.
Result<PemData> ReadTlsFiles(const TlsFiles& files, const std::string& section = "tls",
                             const std::string& ca_name = "client_ca");

// Only validates the files.
Status CheckTlsFiles(const TlsFiles& files, const std::string& section,
                     const std::string& ca_name = "ca");

// Returns how long the first certificate in the file remains valid, which is negative if it has
// expired, or nothing if it cannot be read.
std::optional<Duration> RemainingValidity(const std::string& certificate_path);

}  // namespace holdfast::tls
