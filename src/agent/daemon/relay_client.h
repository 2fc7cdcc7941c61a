// The links of the sidecar as streams of gRPC, on the queue of the process.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "agent/sessions/output.h"
#include "common/grpc/frame_link.h"
#include "common/grpc/open_calls.h"
#include "common/grpc/queue.h"
#include "common/tls/tls_files.h"
#include "holdfast/result.h"

namespace holdfast::internal::v1 {
class RelayFrame;
}

namespace holdfast::agent_host {

// How the agent proves who it is.
struct Credential {
  bool tls = false;
  rpc::TlsFiles files;
  std::function<std::string()> token;  // asked for each link; may be empty
};

// Not thread-safe: its owner has a mutex.
class RelayPort {
 public:
  // On the thread of the queue, and never inside a method of the port.
  struct Hooks {
    std::function<void(sidecar::LinkId, const std::string& frame)> on_frame;
    std::function<void(sidecar::LinkId, const Error& why)> on_broken;
  };

  // `queue` outlives it.
  RelayPort(rpc::Queue& queue, Credential credential, Hooks hooks);
  // Waits until gRPC is done with every link, whose hooks may run until then.
  ~RelayPort();
  RelayPort(const RelayPort&) = delete;
  RelayPort& operator=(const RelayPort&) = delete;

  void Dial(const sidecar::Dial& dial);
  // Links that are unknown are ignored.
  void Send(sidecar::LinkId link, std::string frame);
  void HangUp(sidecar::LinkId link);

 private:
  // What waits in it is bounded: the sidecar breaks a link that does not answer.
  using Link = rpc::FrameLink<internal::v1::RelayFrame>;

  rpc::Queue& queue_;
  const Credential credential_;
  const Hooks hooks_;
  const std::shared_ptr<grpc::ChannelCredentials> channel_credentials_;
  std::map<sidecar::LinkId, std::shared_ptr<Link>> links_;
  rpc::OpenCalls open_;
};

}  // namespace holdfast::agent_host
