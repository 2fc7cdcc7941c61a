// Two operations of HTTP/2 that gRPC's transport has, but that its public API does not offer. This
// is the only code that uses symbols from outside that API. docs/internals/dependencies.md says
// what to check when gRPC is upgraded.
//
// gRPC answers every request with the status 200, and puts the outcome into a trailer. A client
// that does not speak gRPC, such as curl or a proxy that asks about a rate limit, would take that
// for a success. In a program that links this file, every gRPC server instead resets such a stream
// with the error HTTP_1_1_REQUIRED, on which curl and browsers retry with HTTP/1.1. Other streams
// of the connection are not affected.
#pragma once

#include <string_view>

namespace grpc {
class Server;
class ServerContext;
}  // namespace grpc

namespace holdfast::rpc {

// Returns whether the path has the form of a gRPC method, "/package.Service/Method".
bool IsMethodPath(std::string_view path);

// Resets the stream of a call with HTTP_1_1_REQUIRED. gRPC lets any POST with "TE: trailers" begin
// a call, and Firefox sends that header with every request. The call must still be finished.
void RequireHttp1(grpc::ServerContext& context);

// Sends GOAWAY on every open connection. Its calls run to their end, and then it closes. Clients
// make new calls on a new connection, which the server accepts as before. Thread-safe.
void SendGoaway(grpc::Server& server);

}  // namespace holdfast::rpc
