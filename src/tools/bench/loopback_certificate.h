// A throwaway certificate for the servers that a benchmark starts with TLS.
#pragma once

#include <string>
#include <vector>

#include "common/tls/tls_files.h"
#include "holdfast/result.h"

namespace holdfast::bench {

// Writes a certificate for 127.0.0.1, its CA and its key into one file in `directory`. The
// certificate is valid for a week.
Result<tls::TlsFiles> WriteLoopbackCertificate(const std::string& directory);

// Returns the arguments that make `holdfast server` use the certificate.
inline std::vector<std::string> ServerTlsArguments(const tls::TlsFiles& files) {
  return {"--set", "tls.cert=" + files.certificate, "--set", "tls.key=" + files.key};
}

}  // namespace holdfast::bench
