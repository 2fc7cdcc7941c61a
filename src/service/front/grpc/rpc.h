// The pieces that touch gRPC and that all calls share.
#pragma once

#include <memory>

#include "holdfast/result.h"
#include "service/api/auth.h"
#include "service/front/loop.h"

namespace grpc {
class ServerContext;
class Status;
}  // namespace grpc

namespace holdfast::grpc_front {

// With a Problem in the details.
grpc::Status RpcStatusOf(const Error& error);

// Exempts the connection of a call from the authentication timeout.
void KeepConnection(front::Loop& loop, const grpc::ServerContext& context);

// Admits a call that has just arrived and finds out whose it is. `Loop::Leave` must follow unless
// this fails; a failed authentication is audited.
Result<std::shared_ptr<const api::Caller>> Welcome(front::Loop& loop, front::Call& call,
                                                   const grpc::ServerContext& context,
                                                   const char* verb);
// Who that is by the identities of now, for a call that lasts.
Result<std::shared_ptr<const api::Caller>> CallerOf(const front::Loop& loop,
                                                    const grpc::ServerContext& context);

// Tells the client where it had better go next time: to the leader, to the home of a domain, or, at
// an agent, nowhere else. Before the call is finished.
void NameTheWay(front::Loop& loop, const engine::Reply& reply, grpc::ServerContext& context);

}  // namespace holdfast::grpc_front
