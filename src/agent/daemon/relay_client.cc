// Opens, writes and closes the gRPC streams from the agent to the nodes.
#include "agent/daemon/relay_client.h"

#include <algorithm>
#include <utility>

#include <grpcpp/grpcpp.h>

#include "common/base/clock.h"
#include "common/base/endpoints.h"
#include "common/base/errors.h"
#include "common/base/grpc_target.h"
#include "holdfast/internal/v1/relay.grpc.pb.h"

namespace holdfast::agent_daemon {
namespace {

namespace pb = internal::v1;

// gRPC gives a handshake up after this time.
constexpr Duration kSlowConnectionAgeMax = Seconds(20);

Error ErrorOf(const grpc::Status& status) {
  if (status.error_code() == grpc::StatusCode::UNIMPLEMENTED) {
    return {ErrorCode::kUnsupported,
            "it does not accept agents: check that it is a Holdfast node, and upgrade it",
            "endpoints",
            {}};
  }
  return status.error_code() == grpc::StatusCode::UNAUTHENTICATED
             ? UnauthenticatedError(status.error_message())
             : UnavailableError(status.error_message());
}

grpc::ChannelArguments MakeChannelArguments() {
  grpc::ChannelArguments arguments;
  arguments.SetMaxReceiveMessageSize(-1);
  // A new link gets a new connection, because the old one may be half open.
  arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  arguments.SetInt(GRPC_ARG_ENABLE_RETRIES, 0);
  arguments.SetInt(GRPC_ARG_HTTP2_BDP_PROBE, 0);  // Its pings would wake both ends.
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  // These pings detect a dead node while the only open request is a keepalive that the node holds.
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, 5'000);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, 3'000);
  arguments.SetInt(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);
  return arguments;
}

// gRPC aborts the process if metadata is not printable ASCII, but a RESP client can put any byte
// into its token. Such a token is replaced by one that the node will reject.
void AddAuthorization(grpc::ClientContext& context, const std::string& authorization) {
  const bool sendable = std::all_of(authorization.begin(), authorization.end(),
                                    [](char c) { return c >= ' ' && c <= '~'; });
  if (!authorization.empty()) {
    context.AddMetadata("authorization", sendable ? authorization : "none");
  }
}

}  // namespace

RelayClient::RelayClient(rpc::Queue& queue, Credential credential, Hooks hooks)
    : queue_(queue),
      credential_(std::move(credential)),
      hooks_(std::move(hooks)),
      channel_credentials_(credential_.tls ? tls::MakeChannelCredentials(credential_.files)
                                           : grpc::InsecureChannelCredentials()) {}

RelayClient::~RelayClient() {
  for (const auto& [id, link] : std::exchange(links_, {})) {
    link.stream->Close();
  }
  open_.WaitForNone();
}

RelayClient::Connection RelayClient::Connect(const sessions::Dial& dial) {
  if (const auto slow = slow_connections_.find(dial.address); slow != slow_connections_.end()) {
    const grpc_connectivity_state state = slow->second.channel->GetState(/*try_to_connect=*/false);
    if (state == GRPC_CHANNEL_READY ||
        (state == GRPC_CHANNEL_CONNECTING && dial.has_alternatives)) {
      return slow_connections_.extract(slow).mapped();
    }
  }
  return {dial.address,
          grpc::CreateCustomChannel(GrpcTargetOf(dial.address), channel_credentials_,
                                    MakeChannelArguments()),
          BootNow()};
}

void RelayClient::Dial(const sessions::Dial& dial) {
  std::string authorization = dial.authorization;
  if (const std::string token =
          authorization.empty() && credential_.token ? credential_.token() : std::string();
      !token.empty()) {
    authorization = "Bearer " + token;
  }
  // A node that needs the withheld token rejects the link, and the client is then told why.
  const Status may_send =
      authorization.empty() || credential_.tls || credential_.allow_cleartext_token
          ? Status()
          : CheckCleartextSecret({dial.address}, "endpoints");
  if (!may_send.ok()) {
    authorization.clear();
  }
  const sessions::LinkId id = dial.link;
  OpenLink& link = links_[id];
  link.connection = Connect(dial);
  const std::shared_ptr<pb::Relay::Stub> stub = pb::Relay::NewStub(link.connection.channel);
  link.stream = std::make_shared<Link>(
      open_,
      [this, stub, authorization](grpc::ClientContext& context) {
        AddAuthorization(context, authorization);
        return stub->PrepareAsyncLink(&context, queue_.get());
      },
      Link::Hooks{.on_frame = [this, id](const std::string& frame) { hooks_.on_frame(id, frame); },
                  .on_broken = {},
                  .on_finished =
                      [this, id, may_send](const grpc::Status& status) {
                        Error error = ErrorOf(status);
                        if (error.code == ErrorCode::kUnauthenticated && !may_send.ok()) {
                          error.message = "in the agent's --endpoints, " + may_send.error().message;
                        }
                        hooks_.on_broken(id, error);
                      }});
  link.stream->Start();
}

void RelayClient::Send(sessions::LinkId link, std::string frame) {
  if (const auto found = links_.find(link); found != links_.end()) {
    found->second.stream->Send(std::move(frame));
  }
  std::erase_if(slow_connections_, [](const auto& slow) {
    return BootNow() - slow.second.dialed_at > kSlowConnectionAgeMax;
  });
}

void RelayClient::HangUp(sessions::LinkId link) {
  if (const auto found = links_.find(link); found != links_.end()) {
    const auto& [stream, connection] = found->second;
    if (connection.channel->GetState(/*try_to_connect=*/false) == GRPC_CHANNEL_CONNECTING) {
      slow_connections_.try_emplace(connection.address, connection);
    }
    stream->Close();
    links_.erase(found);
  }
}

}  // namespace holdfast::agent_daemon
