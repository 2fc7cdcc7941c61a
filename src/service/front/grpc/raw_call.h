// Serves unary gRPC methods as raw bytes, without the engine and without authentication. An agent
// uses this for its quota methods, both beside its locks and on a listener of their own.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>

#include "common/base/time.h"
#include "common/grpc/wire.h"
#include "common/http/http_server.h"
#include "holdfast/result.h"

namespace holdfast::grpc_front {

// Handles one call without blocking. The request and the response are serialized messages, and the
// request is valid only until the function returns. It must call `done` exactly once, from any
// thread, no later than `deadline`. That is shortly before the client gives up.
using RawMethod = std::function<void(std::string_view request, BootTime deadline,
                                     std::function<void(Result<std::string>)> done)>;
// The handlers by the paths of their methods, such as "/holdfast.v1.Agent/Allow".
using RawMethods = std::map<std::string, RawMethod, std::less<>>;

// The full names of services, such as "holdfast.v1.Agent".
using ServiceNames = std::set<std::string>;
ServiceNames ServicesOf(const RawMethods& methods);

// Returns how long a handler may take if the client waits for `remaining`. The rest is left for the
// response's way back.
Duration HandlerTimeout(Duration remaining);

// Owns the open calls of these methods. It belongs to the server's thread, and the server must not
// run after it is destroyed.
class RawCalls {
 public:
  using StatusOf = rpc::CallStatus (*)(const Error& error);

  RawCalls(http::HttpServer& server, RawMethods methods, std::size_t max_request_bytes,
           StatusOf status_of);
  ~RawCalls();
  RawCalls(const RawCalls&) = delete;
  RawCalls& operator=(const RawCalls&) = delete;

  // A call of any other method fails with UNIMPLEMENTED.
  void Start(std::shared_ptr<http::Http2Stream> stream);
  // From now on, a call whose handler has no result yet fails with kUnknownOutcome.
  void Stop();

 private:
  class Call;

  void Resume(std::uint64_t id);

  http::HttpServer& server_;
  const RawMethods methods_;
  const std::size_t max_request_bytes_;
  const StatusOf status_of_;
  std::unordered_map<std::uint64_t, std::unique_ptr<Call>> calls_;
  std::uint64_t next_id_ = 0;
  bool is_stopping_ = false;
};

}  // namespace holdfast::grpc_front
