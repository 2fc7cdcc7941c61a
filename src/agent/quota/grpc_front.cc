// Connects the agent's gRPC methods to the shared HTTP server.
#include "agent/quota/grpc_front.h"

#include <limits>
#include <utility>

#include <pthread.h>

#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "grpc/health/v1/health.pb.h"
#include "service/front/grpc/grpc_call.h"

namespace holdfast::agent {
namespace {

// This is far more than any real request needs.
constexpr std::size_t kRequestBytesMax = std::size_t{256} << 10U;
constexpr http::ListenerOptions kGrpcListenerOptions{
    .name = "grpc",
    .priority = net::Priority::kNormal,
    .max_connections = std::numeric_limits<std::size_t>::max(),
    .evict_idle = false,
    .serves_http2 = true,
    .uses_all_addresses = true};
constexpr http::ServerOptions kGrpcServerOptions{.max_body_bytes = kRequestBytesMax,
                                                 .max_streams = 1000,
                                                 .linger_timeout = Seconds(1),
                                                 .keepalive_time = Seconds(60),
                                                 .keepalive_timeout = Seconds(20),
                                                 // Nothing is batched, so responses leave early.
                                                 .max_events_per_turn = 16};
// How long a stopping listener may take to respond to the calls that were waiting.
constexpr Duration kLastResponsesGrace = Millis(200);
constexpr const char* kCheck = "/grpc.health.v1.Health/Check";

using grpc::health::v1::HealthCheckRequest;
using grpc::health::v1::HealthCheckResponse;

rpc::CallStatus RpcStatusOf(const Error& error) {
  rpc::CallStatus status = grpc_front::RpcStatusOf(error);
  if (error.code == ErrorCode::kInvalidArgument) {
    status.message += " (" + error.field + ": " + error.limit + ")";
  }
  return status;
}

// Returns the health check method. An agent is healthy as long as it runs.
GrpcFront::Method HealthOf(const GrpcFront::Methods& methods) {
  grpc_front::ServiceNames services = grpc_front::ServicesOf(methods);
  services.insert({"", "grpc.health.v1.Health"});
  return MethodOf<HealthCheckRequest, HealthCheckResponse>(
      [services](const HealthCheckRequest& request, BootTime /*deadline*/, const auto& done) {
        if (!services.contains(request.service())) {
          return done(NotFoundError("unknown service"));
        }
        HealthCheckResponse response;
        response.set_status(HealthCheckResponse::SERVING);
        done(std::move(response));
      });
}

}  // namespace

Result<std::unique_ptr<GrpcFront>> GrpcFront::Start(const std::string& listen, Methods methods) {
  if (listen.find(':') == std::string::npos) {
    return InvalidArgument("grpc", "HOST:PORT", listen + " is not a valid listen address");
  }
  methods.emplace(kCheck, HealthOf(methods));
  std::unique_ptr<GrpcFront> started(new GrpcFront(std::move(methods)));
  HF_RETURN_IF_ERROR(started->server_.Listen(listen));
  started->thread_ = std::thread([self = started.get()] {
    pthread_setname_np(pthread_self(), "agent grpc");
    self->server_.Run(*self);
    self->server_.CloseConnections();
  });
  return started;
}

GrpcFront::GrpcFront(Methods methods)
    : server_(kGrpcServerOptions, {kGrpcListenerOptions}),
      calls_(server_, std::move(methods), kRequestBytesMax, RpcStatusOf) {}

GrpcFront::~GrpcFront() {
  if (thread_.joinable()) {
    server_.Stop(kLastResponsesGrace);
    thread_.join();
  }
}

bool GrpcFront::TakeStream(const std::shared_ptr<http::Http2Stream>& stream) {
  const bool is_call = rpc::IsCall(stream->request());
  if (is_call) {
    calls_.Start(stream);
  }
  return is_call;
}

void GrpcFront::OnRequest(std::shared_ptr<http::Exchange> exchange) {
  exchange->Respond(rpc::NotACallResponse());
}

}  // namespace holdfast::agent
