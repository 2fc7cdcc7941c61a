// Implements Check and Watch of the gRPC health service.
#include "service/front/grpc/health_call.h"

#include <utility>

#include "grpc/health/v1/health.pb.h"

namespace holdfast::grpc_front {
namespace {

using HealthRequest = grpc::health::v1::HealthCheckRequest;
using HealthResponse = grpc::health::v1::HealthCheckResponse;

constexpr Duration kHealthPollInterval = Millis(500);

class HealthCall final : public GrpcCall {
 public:
  HealthCall(const ServiceNames& services, bool is_watch, front::Loop& loop, StreamPtr stream)
      : GrpcCall(loop, std::move(stream), kPublicRequestBytesMax),
        services_(services),
        is_watch_(is_watch) {}

 private:
  void OnInput() override {
    HealthRequest request;
    if (!ReadRequest(request)) {
      return;
    }
    has_service_ = request.service().empty() || services_.contains(request.service());
    if (!is_watch_ && !has_service_) {
      return Interrupt(
          {ErrorCode::kNotFound, "unknown service " + request.service(), "service", ""});
    }
    stream().MarkHealthCheck();
    if (!is_watch_) {
      WriteChange();
      Finish({});
    } else if (BeginPublicStream()) {
      wake_ = loop().AddWakeable(*this);
      OnWake();
    }
  }

  void OnWake() override {
    WriteChange();
    loop().RunAfter(kHealthPollInterval, wake_);
  }

  // A watch stays, so that it can report when the node serves again.
  void OnDrain(const Error& /*why*/) override {}

  void WriteChange() {
    const bool serves = !loop().stopping() && loop().runner().Stats().accepting_writes;
    const auto status = !has_service_ ? HealthResponse::SERVICE_UNKNOWN
                        : serves      ? HealthResponse::SERVING
                                      : HealthResponse::NOT_SERVING;
    if (status != last_sent_.status() && CanWrite()) {
      last_sent_.set_status(status);
      Write(last_sent_);
    }
  }

  const ServiceNames& services_;
  const bool is_watch_;
  bool has_service_ = false;
  HealthResponse last_sent_;
  std::function<void()> wake_;
};

}  // namespace

void StartHealthCheck(const ServiceNames& services, front::Loop& loop, StreamPtr stream) {
  new HealthCall(services, /*is_watch=*/false, loop, std::move(stream));
}

void StartHealthWatch(const ServiceNames& services, front::Loop& loop, StreamPtr stream) {
  new HealthCall(services, /*is_watch=*/true, loop, std::move(stream));
}

}  // namespace holdfast::grpc_front
