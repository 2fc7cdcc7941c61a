// Carries the links of the session proxy to the nodes of the service, as gRPC streams on the
// process's completion queue.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "agent/sessions/output.h"
#include "common/base/time.h"
#include "common/grpc/frame_link.h"
#include "common/grpc/open_calls.h"
#include "common/grpc/queue.h"
#include "common/tls/tls_files.h"
#include "holdfast/result.h"

namespace grpc {
class Channel;
}  // namespace grpc

namespace holdfast::internal::v1 {
class RelayFrame;
}

namespace holdfast::agent_daemon {

// The agent's own credential, and its TLS settings.
struct Credential {
  bool tls = false;
  tls::TlsFiles files;
  std::function<std::string()> token;  // It is called for each new link, and may be null.
  bool allow_cleartext_token = false;  // It applies to the tokens of the agent's clients too.
};

// This class is not thread-safe, so its owner must serialize the calls.
class RelayClient {
 public:
  // The hooks run on the thread of the queue, and never inside a method of this class.
  struct Hooks {
    std::function<void(sessions::LinkId, const std::string& frame)> on_frame;
    std::function<void(sessions::LinkId, const Error& why)> on_broken;
  };

  // `queue` must outlive this object.
  RelayClient(rpc::Queue& queue, Credential credential, Hooks hooks);
  // Waits until gRPC is done with every link, whose hooks may run until then.
  ~RelayClient();
  RelayClient(const RelayClient&) = delete;
  RelayClient& operator=(const RelayClient&) = delete;

  // Opens a link. A failure is reported through on_broken.
  void Dial(const sessions::Dial& dial);
  // These two ignore links that they do not know.
  void Send(sessions::LinkId link, std::string frame);
  void HangUp(sessions::LinkId link);

 private:
  // Its send queue stays bounded, because the session proxy drops a link that does not respond.
  using Link = rpc::FrameLink<internal::v1::RelayFrame>;
  struct Connection {
    std::string address;
    std::shared_ptr<grpc::Channel> channel;
    BootTime dialed_at{};
  };
  struct OpenLink {
    std::shared_ptr<Link> stream;
    Connection connection;
  };

  Connection Connect(const sessions::Dial& dial);

  rpc::Queue& queue_;
  const Credential credential_;
  const Hooks hooks_;
  const std::shared_ptr<grpc::ChannelCredentials> channel_credentials_;
  std::map<sessions::LinkId, OpenLink> links_;
  // By address, the oldest connection whose link was closed during the handshake. The node may only
  // be busy, so the handshake continues, and the next link to that address uses it.
  std::map<std::string, Connection> slow_connections_;
  rpc::OpenCalls open_;
};

}  // namespace holdfast::agent_daemon
