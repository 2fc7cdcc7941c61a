// Builds gRPC client credentials that watch their files.
#include "common/tls/tls_files.h"

#include <grpcpp/security/credentials.h>
#include <grpcpp/security/tls_certificate_provider.h>
#include <grpcpp/security/tls_credentials_options.h>

namespace holdfast::tls {
namespace {

using grpc::experimental::FileWatcherCertificateProvider;

constexpr unsigned kRefreshSeconds = 10;

std::shared_ptr<FileWatcherCertificateProvider> MakeFileWatcher(const TlsFiles& files) {
  return std::make_shared<FileWatcherCertificateProvider>(files.key, files.certificate, files.ca,
                                                          kRefreshSeconds);
}

// This is a template, so that it compiles with the older and the newer functions of gRPC.
void WatchConfiguredFiles(const TlsFiles& files, auto& options) {
  const auto watcher = MakeFileWatcher(files);
  if constexpr (requires { options.set_root_certificate_provider(watcher); }) {
    if (!files.certificate.empty()) {
      options.set_identity_certificate_provider(watcher);
    }
    if (!files.ca.empty()) {
      options.set_root_certificate_provider(watcher);
    }
  } else {
    options.set_certificate_provider(watcher);
    if (!files.certificate.empty()) {
      options.watch_identity_key_cert_pairs();
    }
    if (!files.ca.empty()) {
      options.watch_root_certs();
    }
  }
}

}  // namespace

std::shared_ptr<grpc::ChannelCredentials> MakeChannelCredentials(const TlsFiles& files) {
  if (files.certificate.empty() && files.ca.empty()) {
    return grpc::SslCredentials({});
  }
  grpc::experimental::TlsChannelCredentialsOptions options;
  WatchConfiguredFiles(files, options);
  return grpc::experimental::TlsCredentials(options);
}

}  // namespace holdfast::tls
