// What the HTTP front knows about a connection, for all of its requests and gRPC calls.
#pragma once

#include <any>

#include "common/http/exchange.h"
#include "service/api/auth.h"
#include "service/front/agent_hooks.h"

namespace holdfast::front {

struct ClientContext {
  api::Credentials certificate = {};  // What the TLS handshake has proved.
  AcceptedConnection arrival = {};    // Only an agent sets this.
};

inline const ClientContext& ContextOf(const http::ClientInfo& client) {
  return std::any_cast<const ClientContext&>(client.context);
}

}  // namespace holdfast::front
