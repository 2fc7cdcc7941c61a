// The certificate of a gRPC listener, which can be replaced while it serves.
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

namespace holdfast::rpc {

// Content of PEM files. With a CA, clients must have a certificate that it signed.
struct Pems {
  std::string certificate;
  std::string key;
  std::string ca;
  bool operator==(const Pems&) const = default;
};

// Thread-safe. Each handshake asks for what is new.
class ListenerKeys {
 public:
  explicit ListenerKeys(Pems pems);
  // Whoever calls has made sure that they fit each other: a listener with others is deaf.
  void Replace(Pems pems);

  // For gRPC: null if nothing has changed since it asked.
  grpc_ssl_server_certificate_config* TakeNews();
  bool asks_clients() const { return asks_clients_; }

 private:
  const bool asks_clients_;
  std::mutex mutex_;
  Pems pems_;
  bool news_ = true;
};

// Why a client with these names in its certificate may not call; empty: it may.
using CertificateGate = std::function<std::string(const std::vector<std::string>& names)>;

// Plain text if `keys` is null. `keys` must outlive the server.
std::shared_ptr<grpc::ServerCredentials> ServerCredentialsOf(ListenerKeys* keys,
                                                             const CertificateGate& gate = {});

}  // namespace holdfast::rpc
