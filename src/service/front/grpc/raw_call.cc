// One call of a unary gRPC method whose handler takes and returns serialized messages.
#include "service/front/grpc/raw_call.h"

#include <grpcpp/generic/async_generic_service.h>
#include <grpcpp/grpcpp.h>

#include "service/front/grpc/raw_handler_call.h"
#include "service/front/grpc/rpc.h"
#include "service/front/loop.h"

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
  void OnStop() override { handler_.Interrupt(); }

 private:
  void OnStart(bool ok) {
    if (!ok || loop().closed()) {
      return;
    }
    new RawCall(loop(), service_, queue_, methods_);
    if (!methods_.contains(context_.method())) {
      return Fail(RejectUnknownMethod(context_));
    }
    stream_.Read(&request_, Expect(read_step_));
  }

  void OnRead(bool ok) {
    if (loop().closed()) {
      return;
    }
    if (const grpc::Status started = handler_.Start(methods_, context_, ok ? &request_ : nullptr);
        !started.ok()) {
      return Fail(started);
    }
    if (handler_.IsDoneOrWait(queue_, result_step_.tag())) {
      return OnResult(true);
    }
    Expect(result_step_);
    loop().AddWaiting(*this);
    if (loop().stopping()) {
      handler_.Interrupt();
    }
  }

  void OnResult(bool /*ok*/) {
    const Result<std::string> response = handler_.TakeResult();
    if (loop().closed()) {
      return;
    }
    if (!response.ok()) {
      return Fail(RpcStatusOf(response.error()));
    }
    const grpc::Slice slice(*response);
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
  RawHandlerCall handler_;
  Step<RawCall> start_step_{*this, &RawCall::OnStart};
  Step<RawCall> read_step_{*this, &RawCall::OnRead};
  Step<RawCall> result_step_{*this, &RawCall::OnResult};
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
