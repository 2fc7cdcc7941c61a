// The agent's plaintext gRPC listener for local processes. It has one thread, which never blocks:
// a method that must wait delivers its response later, from any thread. The listener handles only
// bytes; each method's function parses and serializes its own messages.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <utility>

#include "common/base/time.h"
#include "holdfast/result.h"
#include "service/front/grpc/raw_call.h"

namespace holdfast::agent {

class GrpcFront final : private http::RequestHandler {
 public:
  using Method = grpc_front::RawMethod;
  using Methods = grpc_front::RawMethods;

  // Listens on HOST:PORT, where port 0 picks a free port. It also serves
  // grpc.health.v1.Health/Check, which reports every service that has a method as serving.
  static Result<std::unique_ptr<GrpcFront>> Start(const std::string& listen, Methods methods);
  // Fails the calls that still wait, and closes all connections.
  ~GrpcFront() override;
  GrpcFront(const GrpcFront&) = delete;
  GrpcFront& operator=(const GrpcFront&) = delete;

  // Returns HOST:PORT with the actual port.
  const std::string& address() const { return server_.address(); }

 private:
  explicit GrpcFront(Methods methods);
  bool TakeStream(const std::shared_ptr<http::Http2Stream>& stream) override;
  void OnRequest(std::shared_ptr<http::Exchange> exchange) override;
  void OnStop() override { calls_.Stop(); }

  http::HttpServer server_;
  grpc_front::RawCalls calls_;
  std::thread thread_;
};

// Wraps a handler that takes and delivers protobuf messages:
// `handler(Request request, BootTime deadline, std::function<void(Result<Response>)> done)`.
template <typename Request, typename Response, typename Handler>
GrpcFront::Method MethodOf(Handler handler) {
  return [handler = std::move(handler)](std::string_view bytes, BootTime deadline,
                                        std::function<void(Result<std::string>)> done) {
    Request request;
    if (!request.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
      return done(InvalidArgument("request", std::string(Request::descriptor()->full_name()),
                                  "the request cannot be read"));
    }
    handler(std::move(request), deadline,
            std::function<void(Result<Response>)>(
                [done = std::move(done)](const Result<Response>& response) {
                  done(response.ok() ? Result<std::string>(response->SerializeAsString())
                                     : response.error());
                }));
  };
}

}  // namespace holdfast::agent
