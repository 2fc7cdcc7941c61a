// Links that run on a SocketLoop. They take a fraction of the processor time of the gRPC library,
// which matters when the load generator shares a machine with the servers.
#pragma once

#include <memory>
#include <string>

#include "common/base/time.h"
#include "tools/bench/grpc_link.h"
#include "tools/bench/socket_loop.h"

namespace holdfast::bench {

// How long a link waits before it opens a broken connection again.
inline constexpr Duration kRedialDelay = Millis(100);

// Returns a link with one gRPC stream on a connection of its own. The loop and the owner must
// outlive it.
std::unique_ptr<Link> MakeSocketStreamLink(SocketLoop& loop, const std::string& endpoint,
                                           LinkOwner& owner);

// Returns a link with a pool of HTTP/1.1 connections, each with one request in flight. Further
// operations wait for a free connection. If one breaks, the link calls OnLost and sends that
// request again by itself, so it never calls OnReopened.
std::unique_ptr<Link> MakeHttpLink(SocketLoop& loop, const std::string& endpoint, LinkOwner& owner,
                                   int connections);

}  // namespace holdfast::bench
