#include "service/front/grpc/rpc.h"

#include <charconv>
#include <string>
#include <utility>

#include <grpc/grpc_security_constants.h>
#include <grpcpp/security/auth_context.h>
#include <grpcpp/server_context.h>
#include <grpcpp/support/status.h>

#include "service/api/convert.h"
#include "service/front/grpc/grpc_loop.h"

namespace holdfast::grpc_front {
namespace {

std::string_view ViewOf(const grpc::string_ref& text) {
  return {text.data(), text.size()};
}

api::Credentials CredentialsOf(const grpc::ServerContext& context) {
  api::Credentials credentials;
  const auto header = context.client_metadata().find("authorization");
  if (header != context.client_metadata().end()) {
    credentials.authorization = ViewOf(header->second);
  }
  const auto peer = context.auth_context();
  if (peer != nullptr && peer->IsPeerAuthenticated()) {
    for (const grpc::string_ref& uri : peer->FindPropertyValues(GRPC_PEER_URI_PROPERTY_NAME)) {
      credentials.certificate_uris.emplace_back(ViewOf(uri));
    }
    for (const grpc::string_ref& name : peer->FindPropertyValues(GRPC_X509_CN_PROPERTY_NAME)) {
      credentials.certificate_name = std::string(ViewOf(name));
    }
  }
  return credentials;
}

Status NameSender(front::AgentHooks& agent_hooks, front::Call& call,
                  const grpc::ServerContext& context, const api::Caller& caller) {
  engine::Sender sender{.authorization = caller.authorization, .linger = Duration::zero()};
  const auto header = context.client_metadata().find("holdfast-linger");
  if (header != context.client_metadata().end()) {
    const auto linger = front::ParseLinger(ViewOf(header->second));
    if (!linger.ok()) {
      return linger.error();
    }
    sender.linger = *linger;
  }
  const std::string peer = context.peer();  // "fd:17"
  int descriptor = -1;
  std::from_chars(peer.data() + (peer.find(':') + 1), peer.data() + peer.size(), descriptor);
  const front::AcceptedConnection arrival = agent_hooks.FindConnection(descriptor);
  sender.connection = arrival.connection;
  sender.on_socket = arrival.on_socket;
  call.ActFor(std::make_shared<const engine::Sender>(std::move(sender)));
  return {};
}

// Other loopback addresses do not count, because a service mesh forwards remote clients from one.
bool IsLocalPeer(const std::string& peer) {
  return peer.starts_with("ipv4:127.0.0.1:") || peer.starts_with("ipv6:%5B::1%5D:") ||
         peer.starts_with("ipv6:%5B::ffff:127.0.0.1%5D:");
}

}  // namespace

grpc::Status RpcStatusOf(const Error& error) {
  return {static_cast<grpc::StatusCode>(api::RpcCode(error.code)), error.message,
          api::RpcDetails(error)};
}

Result<std::shared_ptr<const api::Caller>> CallerOf(const front::Loop& loop,
                                                    const grpc::ServerContext& context) {
  const api::Authenticator& authenticator = loop.authenticator();
  if (!authenticator.IsOpen()) {
    return authenticator.Authenticate(CredentialsOf(context));
  }
  auth::Credentials none;
  none.is_local = authenticator.admits_local_admin() && IsLocalPeer(context.peer());
  return authenticator.Authenticate(none);
}

void KeepConnection(front::Loop& loop, const grpc::ServerContext& context) {
  auto& listener = static_cast<GrpcLoop&>(loop).listener();
  if (listener.has_value() && listener->has_unauthenticated()) {
    listener->MarkAuthenticated(context.peer());
  }
}

Result<std::shared_ptr<const api::Caller>> Welcome(front::Loop& loop, front::Call& call,
                                                   const grpc::ServerContext& context,
                                                   const char* verb) {
  const Status admitted = loop.Admit();
  if (!admitted.ok()) {
    return admitted.error();
  }
  auto caller = CallerOf(loop, context);
  if (caller.ok() && loop.agent_hooks() != nullptr) {
    if (const Status named = NameSender(*loop.agent_hooks(), call, context, **caller);
        !named.ok()) {
      caller = named.error();
    }
  }
  if (!caller.ok()) {
    loop.AuditDenial("", verb, "", caller.error());
    loop.Leave();
  } else {
    KeepConnection(loop, context);
  }
  return caller;
}

void NameTheWay(front::Loop& loop, const engine::Reply& reply, grpc::ServerContext& context) {
  if (loop.agent_hooks() != nullptr) {
    return context.AddTrailingMetadata("holdfast-agent", "1");
  }
  if (reply.home != nullptr) {
    context.AddTrailingMetadata("holdfast-home", reply.home->domain + "@" + reply.home->region);
  }
  if (const std::string leader = loop.runner().LeaderForClients(); !leader.empty()) {
    context.AddTrailingMetadata("holdfast-leader", leader);
  }
}

}  // namespace holdfast::grpc_front
