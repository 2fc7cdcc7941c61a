#include "client/library/tls_credentials.h"

#include <filesystem>
#include <system_error>
#include <utility>

#include <grpcpp/security/credentials.h>
#include <openssl/err.h>
#include <openssl/pem.h>

#include "common/base/text_file.h"

namespace holdfast::client {
namespace {

using PemFiles = TlsCredentials::Files;
using MemoryBio = std::unique_ptr<BIO, decltype(&BIO_free)>;
using X509Pointer = std::unique_ptr<X509, decltype(&X509_free)>;

Result<PemFiles> ReadPemFiles(const PemFiles& paths) {
  PemFiles contents;
  for (const auto& [file, field] :
       {std::pair(&PemFiles::ca, "tls_ca_file"), std::pair(&PemFiles::certificate, "tls_cert_file"),
        std::pair(&PemFiles::key, "tls_key_file")}) {
    const std::string& path = paths.*file;
    if (path.empty()) {
      continue;
    }
    Result<std::string> text = ReadTextFile(path);
    if (!text.ok() || text->empty()) {
      return InvalidArgument(field, "a readable PEM file", "cannot read " + path);
    }
    contents.*file = std::move(*text);
  }
  return contents;
}

MemoryBio OpenPem(const std::string& pem) {
  return {BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())), BIO_free};
}

X509Pointer ParseFirstCertificate(const std::string& pem) {
  return {PEM_read_bio_X509_AUX(OpenPem(pem).get(), nullptr, nullptr, nullptr), X509_free};
}

bool KeyMatchesCertificate(const PemFiles& contents) {
  const X509Pointer certificate = ParseFirstCertificate(contents.certificate);
  // Without a passphrase, OpenSSL would prompt at the terminal for that of an encrypted key.
  std::string no_passphrase;
  const std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)> key(
      PEM_read_bio_PrivateKey(OpenPem(contents.key).get(), nullptr, nullptr, no_passphrase.data()),
      EVP_PKEY_free);
  return certificate != nullptr && key != nullptr &&
         X509_check_private_key(certificate.get(), key.get()) == 1;
}

bool ArePemFilesUsable(const PemFiles& contents) {
  const bool usable = (contents.ca.empty() || ParseFirstCertificate(contents.ca) != nullptr) &&
                      (contents.certificate.empty() || KeyMatchesCertificate(contents));
  ERR_clear_error();  // gRPC uses OpenSSL on this thread too, and must not find our errors.
  return usable;
}

std::shared_ptr<grpc::ChannelCredentials> CreateSslCredentials(const PemFiles& contents) {
  return grpc::SslCredentials({.pem_root_certs = contents.ca,
                               .pem_private_key = contents.key,
                               .pem_cert_chain = contents.certificate});
}

}  // namespace

Result<TlsCredentials> TlsCredentials::Load(const Files& paths) {
  Result<Files> contents = ReadPemFiles(paths);
  if (!contents.ok()) {
    return contents.error();
  }
  return TlsCredentials(paths, std::move(*contents));
}

TlsCredentials::TlsCredentials(Files paths, Files contents)
    : paths_(std::move(paths)),
      contents_(std::move(contents)),
      credentials_(CreateSslCredentials(contents_)) {}

std::shared_ptr<grpc::ChannelCredentials> TlsCredentials::Reload() {
  // A pipe, as in `--key <(command)`, can be read only once, and opening it again may block.
  for (const std::string& path : {paths_.ca, paths_.certificate, paths_.key}) {
    if (std::error_code error; !path.empty() && !std::filesystem::is_regular_file(path, error)) {
      return credentials_;
    }
  }
  Result<Files> contents = ReadPemFiles(paths_);
  if (contents.ok() && *contents != contents_ && ArePemFilesUsable(*contents)) {
    contents_ = std::move(*contents);
    credentials_ = CreateSslCredentials(contents_);
  }
  return credentials_;
}

}  // namespace holdfast::client
