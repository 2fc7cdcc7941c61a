// Serves unary calls through gRPC's generic asynchronous API, on one completion queue.
#include "agent/quota/grpc_front.h"

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>
#include <vector>

#include <grpcpp/generic/async_generic_service.h>
#include <grpcpp/grpcpp.h>
#include <pthread.h>

#include "common/base/errors.h"
#include "common/grpc/grpc_listener.h"
#include "common/net/listen.h"
#include "grpc/health/v1/health.pb.h"
#include "service/api/convert.h"

namespace holdfast::agent {
namespace {

// This is far more than any real request needs.
constexpr int kRequestBytesMax = 256 * 1024;
// The limit per connection. Further calls wait at the client.
constexpr int kCallsMax = 1000;
// A connection that is idle for this long is pinged, to detect clients that hang.
constexpr int kKeepaliveMillis = 60'000;
constexpr const char* kCheck = "/grpc.health.v1.Health/Check";

using grpc::health::v1::HealthCheckRequest;
using grpc::health::v1::HealthCheckResponse;

grpc::Status RpcStatusOf(const Status& status) {
  if (status.ok()) {
    return grpc::Status::OK;
  }
  const Error& error = status.error();
  std::string message = error.message;
  if (error.code == ErrorCode::kInvalidArgument) {
    message += " (" + error.field + ": " + error.limit + ")";
  }
  return {static_cast<grpc::StatusCode>(api::RpcCode(error.code)), message};
}

// Returns the health check method. An agent is healthy as long as it runs.
GrpcFront::Method HealthOf(const GrpcFront::Methods& methods) {
  std::vector<std::string> services{"", "grpc.health.v1.Health"};
  for (const auto& [path, method] : methods) {
    services.push_back(path.substr(1, path.rfind('/') - 1));
  }
  return MethodOf<HealthCheckRequest, HealthCheckResponse>(
      [services](const HealthCheckRequest& request, HealthCheckResponse& response) -> Status {
        if (std::find(services.begin(), services.end(), request.service()) == services.end()) {
          return NotFoundError("unknown service");
        }
        response.set_status(HealthCheckResponse::SERVING);
        return {};
      });
}

struct Shared {
  GrpcFront::Methods methods;
  grpc::AsyncGenericService service;
  std::unique_ptr<grpc::ServerCompletionQueue> queue;
};

// One call, from waiting for its arrival to its end. It deletes itself.
class Call {
 public:
  explicit Call(Shared& shared) : shared_(shared), stream_(&context_) {
    shared_.service.RequestCall(&context_, &stream_, shared_.queue.get(), shared_.queue.get(),
                                this);
  }

  void Proceed(bool ok) {
    if (step_ == Step::kArrive && ok) {
      new Call(shared_);  // Wait for the next call.
      step_ = Step::kRead;
      stream_.Read(&request_, this);
    } else if (step_ == Step::kRead) {
      step_ = Step::kFinish;
      Respond(ok);
    } else {
      delete this;
    }
  }

 private:
  enum class Step { kArrive, kRead, kFinish };

  void Respond(bool has_request) {
    const auto method = shared_.methods.find(context_.method());
    if (method == shared_.methods.end()) {
      return stream_.Finish(
          {grpc::StatusCode::UNIMPLEMENTED, "the agent does not implement this method"}, this);
    }
    grpc::Slice request;
    if (!has_request || !request_.DumpToSingleSlice(&request).ok()) {
      return stream_.Finish({grpc::StatusCode::INTERNAL, "the call has no request message"}, this);
    }
    std::string response;
    const Status status =
        method->second({reinterpret_cast<const char*>(request.begin()), request.size()}, response);
    if (!status.ok()) {
      return stream_.Finish(RpcStatusOf(status), this);
    }
    const grpc::Slice slice(response);
    stream_.WriteAndFinish(grpc::ByteBuffer(&slice, 1), {}, grpc::Status::OK, this);
  }

  Shared& shared_;
  grpc::GenericServerContext context_;
  grpc::GenericServerAsyncReaderWriter stream_;
  grpc::ByteBuffer request_;
  Step step_ = Step::kArrive;
};

}  // namespace

class GrpcFront::Impl {
 public:
  explicit Impl(Methods methods) {
    Method health = HealthOf(methods);
    shared_.methods = std::move(methods);
    shared_.methods.emplace(kCheck, std::move(health));
  }
  ~Impl() {
    if (thread_.joinable()) {
      listener_.Stop();
      server_->Shutdown(std::chrono::system_clock::now());  // Returns once no call is left.
      shared_.queue->Shutdown();
      thread_.join();
    }
  }
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;

  Status Listen(const std::string& listen) {
    if (listen.find(':') == std::string::npos) {
      return InvalidArgument("grpc", "HOST:PORT", listen + " is not a valid listen address");
    }
    grpc::ServerBuilder builder;
    builder.SetMaxReceiveMessageSize(kRequestBytesMax);
    builder.AddChannelArgument(GRPC_ARG_KEEPALIVE_TIME_MS, kKeepaliveMillis);
    builder.AddChannelArgument(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);
    builder.AddChannelArgument(GRPC_ARG_MAX_CONCURRENT_STREAMS, kCallsMax);
    // An idle proxy may ping once per second.
    builder.AddChannelArgument(GRPC_ARG_KEEPALIVE_PERMIT_WITHOUT_CALLS, 1);
    builder.AddChannelArgument(GRPC_ARG_HTTP2_MIN_RECV_PING_INTERVAL_WITHOUT_DATA_MS, 1000);
    const Result<int> port = listener_.Listen(listen, builder, grpc::InsecureServerCredentials());
    if (!port.ok()) {
      return port.error();
    }
    builder.RegisterAsyncGenericService(&shared_.service);
    shared_.queue = builder.AddCompletionQueue();
    server_ = builder.BuildAndStart();
    if (server_ == nullptr) {
      shared_.queue->Shutdown();
      Serve();
      return UnavailableError("cannot start gRPC on " + listen);
    }
    address_ = net::WithPort(listen, *port);
    new Call(shared_);
    thread_ = std::thread([this] {
      pthread_setname_np(pthread_self(), "agent grpc");
      Serve();
    });
    listener_.Start();
    return {};
  }

  const std::string& address() const { return address_; }

 private:
  void Serve() {
    void* tag = nullptr;
    bool ok = false;
    while (shared_.queue->Next(&tag, &ok)) {
      static_cast<Call*>(tag)->Proceed(ok);
    }
  }

  Shared shared_;
  std::unique_ptr<grpc::Server> server_;
  net::GrpcListener listener_{{.name = "grpc"}};
  std::string address_;
  std::thread thread_;
};

Result<std::unique_ptr<GrpcFront>> GrpcFront::Start(const std::string& listen, Methods methods) {
  auto impl = std::make_unique<Impl>(std::move(methods));
  if (const Status listening = impl->Listen(listen); !listening.ok()) {
    return listening.error();
  }
  return std::unique_ptr<GrpcFront>(new GrpcFront(std::move(impl)));
}

GrpcFront::GrpcFront(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
GrpcFront::~GrpcFront() = default;

const std::string& GrpcFront::address() const {
  return impl_->address();
}

}  // namespace holdfast::agent
