// Implements Check and Watch of the gRPC health service.
#include "service/front/grpc/health_call.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <string>
#include <utility>

#include <grpcpp/alarm.h>
#include <grpcpp/grpcpp.h>

#include "grpc/health/v1/health.grpc.pb.h"
#include "service/front/call.h"
#include "service/front/grpc/rpc.h"

namespace holdfast::grpc_front {
namespace {

using HealthRequest = grpc::health::v1::HealthCheckRequest;
using HealthResponse = grpc::health::v1::HealthCheckResponse;

constexpr std::chrono::milliseconds kHealthPollInterval{500};
constexpr std::array kServices = {"",
                                  "holdfast.v1.Admin",
                                  "holdfast.v1.CentralQuota",
                                  "holdfast.v1.Elections",
                                  "holdfast.v1.Gossip",
                                  "holdfast.v1.Locks",
                                  "holdfast.v1.Operations",
                                  "holdfast.v1.Quota",
                                  "holdfast.v1.Regions",
                                  "holdfast.v1.Sessions",
                                  "grpc.health.v1.Health"};

struct Service : grpc::health::v1::Health::AsyncService {
  bool HasService(const std::string& name) const {
    return std::find(kServices.begin(), kServices.end(), name) != kServices.end() ||
           std::find(extra_services.begin(), extra_services.end(), name) != extra_services.end();
  }
  std::vector<std::string> extra_services;
};

HealthResponse::ServingStatus CurrentStatus(front::Loop& loop) {
  return !loop.stopping() && loop.runner().Stats().accepting_writes ? HealthResponse::SERVING
                                                                    : HealthResponse::NOT_SERVING;
}

class CheckCall final : public front::Call {
 public:
  CheckCall(front::Loop& loop, Service& service, grpc::ServerCompletionQueue& queue)
      : front::Call(loop), service_(service), queue_(queue), writer_(&context_) {
    service_.RequestCheck(&context_, &request_, &writer_, &queue_, &queue_, Expect(start_step_));
  }
  void OnReply(std::uint32_t /*cookie*/, engine::Reply& /*reply*/) override {}

 private:
  void OnStart(bool ok) {
    if (!ok || loop().closed()) {
      return;
    }
    new CheckCall(loop(), service_, queue_);
    if (!service_.HasService(request_.service())) {
      writer_.FinishWithError(RpcStatusOf({ErrorCode::kNotFound,
                                           "unknown service " + request_.service(), "service", ""}),
                              Expect(finish_step_));
      return;
    }
    KeepConnection(loop(), context_);
    HealthResponse response;
    response.set_status(CurrentStatus(loop()));
    writer_.Finish(response, grpc::Status::OK, Expect(finish_step_));
  }
  void OnFinish(bool /*ok*/) {}

  Service& service_;
  grpc::ServerCompletionQueue& queue_;
  grpc::ServerContext context_;
  HealthRequest request_;
  grpc::ServerAsyncResponseWriter<HealthResponse> writer_;
  Step<CheckCall> start_step_{*this, &CheckCall::OnStart};
  Step<CheckCall> finish_step_{*this, &CheckCall::OnFinish};
};

// Polls the health of the server, and writes each change to the stream.
class WatchHealthCall final : public front::Call {
 public:
  WatchHealthCall(front::Loop& loop, Service& service, grpc::ServerCompletionQueue& queue)
      : front::Call(loop), service_(service), queue_(queue), writer_(&context_) {
    context_.AsyncNotifyWhenDone(done_step_.tag());
    service_.RequestWatch(&context_, &request_, &writer_, &queue_, &queue_, Expect(start_step_));
  }
  void OnReply(std::uint32_t /*cookie*/, engine::Reply& /*reply*/) override {}
  void OnStop() override {
    stopping_ = true;
    alarm_.Cancel();
  }

 private:
  void OnStart(bool ok) {
    if (!ok) {
      return;
    }
    Expect(done_step_);  // gRPC delivers this event only for calls that have started.
    if (loop().closed()) {
      return;
    }
    new WatchHealthCall(loop(), service_, queue_);
    const Status admitted = loop().Admit();
    if (!admitted.ok()) {
      writer_.Finish(RpcStatusOf(admitted.error()), Expect(finish_step_));
      return;
    }
    admitted_ = true;
    KeepConnection(loop(), context_);
    loop().AddWaiting(*this);
    Poll();
  }

  void Poll() {
    if (done_ || loop().closed()) {
      return;
    }
    if (stopping_) {
      writer_.Finish(grpc::Status(grpc::StatusCode::UNAVAILABLE, "the server is stopping"),
                     Expect(finish_step_));
      return;
    }
    const auto now = service_.HasService(request_.service()) ? CurrentStatus(loop())
                                                             : HealthResponse::SERVICE_UNKNOWN;
    if (now != last_sent_) {
      last_sent_ = now;
      HealthResponse response;
      response.set_status(now);
      writer_.Write(response, Expect(written_step_));
      return;
    }
    alarm_.Set(&queue_, std::chrono::system_clock::now() + kHealthPollInterval, Expect(poll_step_));
  }

  void OnWritten(bool /*ok*/) { Poll(); }
  void OnPoll(bool /*ok*/) { Poll(); }
  void OnFinish(bool /*ok*/) {}
  void OnDone(bool /*ok*/) {
    done_ = true;
    alarm_.Cancel();
    if (std::exchange(admitted_, false)) {
      loop().Leave();
    }
  }

  Service& service_;
  grpc::ServerCompletionQueue& queue_;
  grpc::ServerContext context_;
  HealthRequest request_;
  grpc::ServerAsyncWriter<HealthResponse> writer_;
  grpc::Alarm alarm_;
  HealthResponse::ServingStatus last_sent_ = HealthResponse::UNKNOWN;
  bool admitted_ = false;
  bool stopping_ = false;
  bool done_ = false;
  Step<WatchHealthCall> start_step_{*this, &WatchHealthCall::OnStart};
  Step<WatchHealthCall> written_step_{*this, &WatchHealthCall::OnWritten};
  Step<WatchHealthCall> poll_step_{*this, &WatchHealthCall::OnPoll};
  Step<WatchHealthCall> finish_step_{*this, &WatchHealthCall::OnFinish};
  Step<WatchHealthCall> done_step_{*this, &WatchHealthCall::OnDone};
};

}  // namespace

struct HealthService::Impl {
  Service service;
};

HealthService::HealthService() : impl_(std::make_unique<Impl>()) {}
HealthService::~HealthService() = default;

grpc::Service& HealthService::service() {
  return impl_->service;
}

void HealthService::Listen(front::Loop& loop, grpc::ServerCompletionQueue& queue,
                           std::vector<std::string> extra_services) {
  impl_->service.extra_services = std::move(extra_services);
  new CheckCall(loop, impl_->service, queue);
  new WatchHealthCall(loop, impl_->service, queue);
}

}  // namespace holdfast::grpc_front
