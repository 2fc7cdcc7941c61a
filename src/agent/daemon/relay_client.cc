#include "agent/daemon/relay_client.h"

#include <algorithm>
#include <utility>

#include <grpcpp/grpcpp.h>

#include "holdfast/internal/v1/relay.grpc.pb.h"

namespace holdfast::agent_host {
namespace {

namespace pb = internal::v1;

Error ErrorOf(const grpc::Status& status) {
  if (status.error_code() == grpc::StatusCode::UNIMPLEMENTED) {
    return {ErrorCode::kUnsupported,
            "it takes no links of agents: it is older than this one, or no node of Holdfast",
            "endpoints",
            {}};
  }
  return {status.error_code() == grpc::StatusCode::UNAUTHENTICATED ? ErrorCode::kUnauthenticated
                                                                   : ErrorCode::kUnavailable,
          status.error_message(),
          {},
          {}};
}

grpc::ChannelArguments Arguments() {
  grpc::ChannelArguments arguments;
  arguments.SetMaxReceiveMessageSize(-1);
  // A new link is a new connection: the old one may be half open.
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  arguments.SetInt(GRPC_ARG_ENABLE_RETRIES, 0);
  arguments.SetInt(GRPC_ARG_HTTP2_BDP_PROBE, 0);  // its pings would wake both ends
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  // Notices a node that is gone while nothing is due but a keepalive that it holds.
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, 5'000);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, 3'000);
  arguments.SetInt(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);
  return arguments;
}

// gRPC ends the process over other bytes, and RESP lets any of them into a token.
void Authorize(grpc::ClientContext& context, const std::string& authorization) {
  const bool sendable = std::all_of(authorization.begin(), authorization.end(),
                                    [](char c) { return c >= ' ' && c <= '~'; });
  if (!authorization.empty()) {
    context.AddMetadata("authorization", sendable ? authorization : "none");
  }
}

}  // namespace

RelayPort::RelayPort(rpc::Queue& queue, Credential credential, Hooks hooks)
    : queue_(queue),
      credential_(std::move(credential)),
      hooks_(std::move(hooks)),
      channel_credentials_(credential_.tls ? rpc::ChannelCredentialsOf(credential_.files)
                                           : grpc::InsecureChannelCredentials()) {}

RelayPort::~RelayPort() {
  for (const auto& [id, link] : std::exchange(links_, {})) {
    link->Close();
  }
  open_.WaitForNone();
}

void RelayPort::Dial(const sidecar::Dial& dial) {
  std::string authorization = dial.authorization;
  if (const std::string token =
          authorization.empty() && credential_.token ? credential_.token() : std::string();
      !token.empty()) {
    authorization = "Bearer " + token;
  }
  const std::shared_ptr<pb::Relay::Stub> stub = pb::Relay::NewStub(
      grpc::CreateCustomChannel(dial.address, channel_credentials_, Arguments()));
  const sidecar::LinkId id = dial.link;
  links_[id] = std::make_shared<Link>(
      open_,
      [this, stub, authorization](grpc::ClientContext& context) {
        Authorize(context, authorization);
        return stub->PrepareAsyncLink(&context, queue_.get());
      },
      Link::Hooks{
          .on_frame = [this, id](const std::string& frame) { hooks_.on_frame(id, frame); },
          .on_broken = {},
          .on_finished =
              [this, id](const grpc::Status& status) { hooks_.on_broken(id, ErrorOf(status)); }});
  links_[id]->Start();
}

void RelayPort::Send(sidecar::LinkId link, std::string frame) {
  if (const auto found = links_.find(link); found != links_.end()) {
    found->second->Send(std::move(frame));
  }
}

void RelayPort::HangUp(sidecar::LinkId link) {
  if (const auto found = links_.find(link); found != links_.end()) {
    found->second->Close();
    links_.erase(found);
  }
}

}  // namespace holdfast::agent_host
