// The paths of TLS files, and the credentials of a gRPC client that uses them. The credentials read
// the files again when they change, because certificates are renewed while a process runs. Those of
// a server are in server_credentials.h.
#pragma once

#include <memory>
#include <string>

namespace grpc {
class ChannelCredentials;
}  // namespace grpc

namespace holdfast::tls {

// The paths of PEM files. Each may be empty.
struct TlsFiles {
  std::string certificate;
  std::string key;
  std::string ca;
};

// Returns TLS credentials. Without a CA, they trust the system's root certificates.
std::shared_ptr<grpc::ChannelCredentials> MakeChannelCredentials(const TlsFiles& files);

}  // namespace holdfast::tls
