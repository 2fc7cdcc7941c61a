// The TLS files of a client. They are read again for each new connection, so that a CA or a client
// certificate can be replaced while a lock is held.
#pragma once

#include <memory>
#include <string>

#include "holdfast/result.h"

namespace grpc {
class ChannelCredentials;
}  // namespace grpc

namespace holdfast::client {

// Not thread-safe.
class TlsCredentials {
 public:
  // The paths or the contents of the PEM files. Each may be empty.
  struct Files {
    std::string ca;
    std::string certificate;
    std::string key;
    bool operator==(const Files&) const = default;
  };

  // kInvalidArgument names the option whose file cannot be read.
  static Result<TlsCredentials> Load(const Files& paths);

  // Returns the credentials for a new connection. The previous ones stay in use while a file is
  // missing or damaged, or while the key does not belong to the certificate.
  std::shared_ptr<grpc::ChannelCredentials> Reload();

 private:
  TlsCredentials(Files paths, Files contents);

  Files paths_;
  Files contents_;
  std::shared_ptr<grpc::ChannelCredentials> credentials_;
};

}  // namespace holdfast::client
