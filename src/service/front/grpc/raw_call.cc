// One call of a unary gRPC method whose handler takes and returns serialized messages.
#include "service/front/grpc/raw_call.h"

#include <grpcpp/generic/async_generic_service.h>
#include <grpcpp/grpcpp.h>

#include "service/front/grpc/rpc.h"

namespace holdfast::grpc_front {
namespace {

class RawCall final : public front::Call {
 public:
  RawCall(front::Loop& loop, grpc::AsyncGenericService& service, grpc::ServerCompletionQueue& queue,
          const RawMethods& methods)
      : front::Call(loop), service_(service), queue_(queue), methods_(methods), stream_(&context_) {
    service.RequestCall(&context_, &stream_, &queue, &queue, Expect(start_step_));
  }
  void OnReply(std::uint32_t /*cookie*/, engine::Reply& /*reply*/) override {}

 private:
  void OnStart(bool ok) {
    if (ok && !loop().closed()) {
      new RawCall(loop(), service_, queue_, methods_);
      stream_.Read(&request_, Expect(read_step_));
    }
  }

  void OnRead(bool ok) {
    if (loop().closed()) {
      return;
    }
    const auto method = methods_.find(context_.method());
    grpc::Slice request;
    if (method == methods_.end()) {
      return Fail({grpc::StatusCode::UNIMPLEMENTED, "the agent does not implement this method"});
    }
    if (!ok || !request_.DumpToSingleSlice(&request).ok()) {
      return Fail({grpc::StatusCode::INTERNAL, "the call has no request message"});
    }
    std::string response;
    const Status status =
        method->second({reinterpret_cast<const char*>(request.begin()), request.size()}, response);
    if (!status.ok()) {
      return Fail(RpcStatusOf(status.error()));
    }
    const grpc::Slice slice(response);
    stream_.WriteAndFinish(grpc::ByteBuffer(&slice, 1), {}, grpc::Status::OK, Expect(finish_step_));
  }

  void Fail(const grpc::Status& status) { stream_.Finish(status, Expect(finish_step_)); }
  void OnFinish(bool /*ok*/) {}

  grpc::AsyncGenericService& service_;
  grpc::ServerCompletionQueue& queue_;
  const RawMethods& methods_;
  grpc::GenericServerContext context_;
  grpc::GenericServerAsyncReaderWriter stream_;
  grpc::ByteBuffer request_;
  Step<RawCall> start_step_{*this, &RawCall::OnStart};
  Step<RawCall> read_step_{*this, &RawCall::OnRead};
  Step<RawCall> finish_step_{*this, &RawCall::OnFinish};
};

}  // namespace

std::vector<std::string> ServicesOf(const RawMethods& methods) {
  std::vector<std::string> services;
  for (const auto& [path, method] : methods) {
    services.push_back(path.substr(1, path.rfind('/') - 1));
  }
  return services;
}

void ListenForRawCalls(front::Loop& loop, grpc::AsyncGenericService& service,
                       grpc::ServerCompletionQueue& queue, const RawMethods& methods) {
  new RawCall(loop, service, queue, methods);
}

}  // namespace holdfast::grpc_front
