// gRPC's credentials of a client, from files that are read again when they change: certificates are
// renewed while nodes run. Those of a listener are in server_credentials.h.
#pragma once

#include <memory>
#include <string>

namespace grpc {
class ChannelCredentials;
}  // namespace grpc

namespace holdfast::rpc {

// Paths of PEM files; each may be empty.
struct TlsFiles {
  std::string certificate;
  std::string key;
  std::string ca;
};

// TLS always; with the system's roots if there is no CA.
std::shared_ptr<grpc::ChannelCredentials> ChannelCredentialsOf(const TlsFiles& files);

}  // namespace holdfast::rpc
