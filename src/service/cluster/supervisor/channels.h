// Blocking gRPC calls to etcd members and supervisors, over connections that are kept open.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <stop_token>
#include <string>

#include "common/base/time.h"
#include "common/tls/tls_files.h"
#include "holdfast/result.h"

namespace google::protobuf {
class MessageLite;
}
namespace grpc {
class Channel;
class ChannelCredentials;
}  // namespace grpc

namespace holdfast::cluster {

// Thread-safe.
class Channels {
 public:
  // Without a CA, connections do not use TLS. A request to `stop` ends all calls.
  explicit Channels(const tls::TlsFiles& files, std::stop_token stop = {}, bool wide_area = false);

  // `method` has the form /package.Service/Method. An error names the likely cause. Unless it is
  // kInvalidArgument or kPermissionDenied, the call may have had its effect.
  Status Call(const std::string& address, const char* method,
              const google::protobuf::MessageLite& request, google::protobuf::MessageLite& response,
              Duration timeout);

 private:
  std::shared_ptr<grpc::Channel> ChannelTo(const std::string& address);

  const std::shared_ptr<grpc::ChannelCredentials> credentials_;
  const std::stop_token stop_;
  const bool wide_area_;  // Connections and calls may take longer then.
  std::mutex mutex_;
  std::map<std::string, std::shared_ptr<grpc::Channel>> channels_;
};

}  // namespace holdfast::cluster
