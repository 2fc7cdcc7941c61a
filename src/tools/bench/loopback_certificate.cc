#include "tools/bench/loopback_certificate.h"

#include <filesystem>
#include <fstream>
#include <system_error>

#include <sys/stat.h>

#include "common/base/errors.h"
#include "common/tls/certificates.h"

namespace holdfast::bench {
namespace {

// Returns a certificate, that of its CA, and the key, which both of them use.
Result<std::string> CreateLoopbackPem() {
  constexpr Duration kLife = 7 * Seconds(86'400);
  const Result<std::string> key = tls::CreatePrivateKey();
  if (!key.ok()) {
    return key.error();
  }
  const Result<std::string> public_key = tls::PublicKeyOf(*key);
  const Result<std::string> authority = tls::CreateAuthorityCertificate("bench CA", *key, kLife);
  if (!public_key.ok() || !authority.ok()) {
    return public_key.ok() ? authority.error() : public_key.error();
  }
  const Result<std::string> certificate = tls::IssueCertificate({.public_key = *public_key,
                                                                 .common_name = "bench",
                                                                 .hosts = {"127.0.0.1"},
                                                                 .for_server = true,
                                                                 .for_client = true,
                                                                 .life = kLife},
                                                                {*authority, *key});
  if (!certificate.ok()) {
    return certificate.error();
  }
  return *certificate + *authority + *key;
}

}  // namespace

Result<tls::TlsFiles> WriteLoopbackCertificate(const std::string& directory) {
  const Result<std::string> pem = CreateLoopbackPem();
  if (!pem.ok()) {
    return pem.error();
  }
  // The path is absolute, because Redis changes its working directory before it reads the file.
  std::error_code ignored;
  const std::string path = std::filesystem::absolute(directory + "/tls.pem", ignored);
  std::ofstream file(path);
  if (!file.is_open() || chmod(path.c_str(), 0600) != 0 || !(file << *pem).flush()) {
    return ErrnoError("write " + path);
  }
  return tls::TlsFiles{.certificate = path, .key = path, .ca = path};
}

}  // namespace holdfast::bench
