// The TLS credentials of a gRPC server, whose certificate can be replaced while it serves.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

struct grpc_ssl_server_certificate_config;

namespace grpc {
class ServerCredentials;
}

namespace holdfast::tls {

// The contents of PEM files. If there is a CA, clients must present a certificate that it signed.
struct PemData {
  std::string certificate;
  std::string key;
  std::string ca;
  bool operator==(const PemData&) const = default;
};

// The current certificate of a server. gRPC checks it for a change at each handshake. Thread-safe.
class ReloadableCertificate {
 public:
  explicit ReloadableCertificate(PemData pems);
  // The caller must have validated the data with ReadTlsFiles. With a key that does not match its
  // certificate, the server could complete no handshake.
  void Replace(PemData pems);

  // Returns a configuration that gRPC takes over, or null if nothing changed since the last call.
  grpc_ssl_server_certificate_config* TakeChangedConfig();
  bool requires_client_certificate() const { return requires_client_certificate_; }

 private:
  const bool requires_client_certificate_;
  std::mutex mutex_;
  PemData pems_;
  bool changed_ = true;
};

// Gets the common name and the alternative names of a client's certificate. Returns why the client
// is denied, or an empty string if it may call.
using ClientAuthorizer = std::function<std::string(const std::vector<std::string>& names)>;

// Returns credentials for plain text if `certificate` is null. Otherwise it must outlive the
// server.
std::shared_ptr<grpc::ServerCredentials> MakeServerCredentials(
    ReloadableCertificate* certificate, const ClientAuthorizer& authorizer = {});

}  // namespace holdfast::tls
