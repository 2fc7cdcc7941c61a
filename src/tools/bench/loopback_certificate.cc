#include "tools/bench/loopback_certificate.h"

#include <filesystem>
#include <memory>
#include <system_error>

#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <sys/stat.h>

#include "common/base/errors.h"

namespace holdfast::bench {
namespace {

template <typename T, auto kFree>
using OpenSslPointer = std::unique_ptr<T, decltype([](T* pointer) { kFree(pointer); })>;

bool SignForLoopback(X509* certificate, EVP_PKEY* key) {
  constexpr int kLifeSeconds = 7 * 24 * 3600;
  const OpenSslPointer<X509_EXTENSION, X509_EXTENSION_free> address(
      X509V3_EXT_conf_nid(nullptr, nullptr, NID_subject_alt_name, "IP:127.0.0.1"));
  X509_NAME* name = X509_get_subject_name(certificate);
  return address != nullptr && X509_set_version(certificate, X509_VERSION_3) == 1 &&
         X509_NAME_add_entry_by_NID(name, NID_commonName, MBSTRING_ASC,
                                    reinterpret_cast<const unsigned char*>("bench"), -1, -1,
                                    0) == 1 &&
         X509_set_issuer_name(certificate, name) == 1 &&
         X509_gmtime_adj(X509_getm_notBefore(certificate), -60) != nullptr &&
         X509_gmtime_adj(X509_getm_notAfter(certificate), kLifeSeconds) != nullptr &&
         X509_add_ext(certificate, address.get(), -1) == 1 &&
         X509_set_pubkey(certificate, key) == 1 && X509_sign(certificate, key, EVP_sha256()) > 0;
}

}  // namespace

Result<tls::TlsFiles> WriteLoopbackCertificate(const std::string& directory) {
  const OpenSslPointer<EVP_PKEY, EVP_PKEY_free> key(
      EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"));
  const OpenSslPointer<X509, X509_free> certificate(X509_new());
  if (key == nullptr || certificate == nullptr || !SignForLoopback(certificate.get(), key.get())) {
    return InternalError("OpenSSL cannot create a certificate");
  }
  // One file has both the certificate and the key. Its path is absolute, because Redis changes its
  // working directory before it reads the file.
  std::error_code ignored;
  const std::string path = std::filesystem::absolute(directory + "/tls.pem", ignored);
  const OpenSslPointer<BIO, BIO_free> file(BIO_new_file(path.c_str(), "w"));
  if (file == nullptr || chmod(path.c_str(), 0600) != 0 ||
      PEM_write_bio_X509(file.get(), certificate.get()) != 1 ||
      PEM_write_bio_PrivateKey(file.get(), key.get(), nullptr, nullptr, 0, nullptr, nullptr) != 1 ||
      BIO_flush(file.get()) != 1) {
    return ErrnoError("write " + path);
  }
  return tls::TlsFiles{.certificate = path, .key = path, .ca = path};
}

}  // namespace holdfast::bench
