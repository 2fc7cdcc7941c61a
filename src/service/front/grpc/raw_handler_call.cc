// Runs the handler of a raw gRPC call, and waits for its result on the completion queue.
#include "service/front/grpc/raw_handler_call.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include <grpcpp/alarm.h>
#include <grpcpp/generic/async_generic_service.h>
#include <grpcpp/grpcpp.h>

#include "common/base/check.h"
#include "common/base/clock.h"
#include "common/base/errors.h"
#include "common/grpc/http2_control.h"

namespace holdfast::grpc_front {

Duration HandlerTimeout(Duration remaining) {
  // This applies to a call without a deadline, and exceeds the timeout of any pool.
  constexpr Duration kTimeoutMax = Seconds(60);
  constexpr Duration kMarginMax = Millis(20);
  remaining = std::clamp(remaining, Duration::zero(), kTimeoutMax);
  // gRPC rounds the deadline and the timers up to milliseconds, which uses about 2 ms of the
  // margin.
  return remaining - std::min(remaining * 2 / 5, kMarginMax);
}

grpc::Status RejectUnknownMethod(grpc::GenericServerContext& context) {
  if (!rpc::IsMethodPath(context.method())) {
    rpc::RequireHttp1(context);
  }
  return {grpc::StatusCode::UNIMPLEMENTED, "this listener does not implement this method"};
}

RawHandlerCall::RawHandlerCall() = default;
RawHandlerCall::~RawHandlerCall() = default;

grpc::Status RawHandlerCall::Start(const RawMethods& methods, grpc::GenericServerContext& context,
                                   const grpc::ByteBuffer* request) {
  const auto method = methods.find(context.method());
  if (method == methods.end()) {
    return RejectUnknownMethod(context);
  }
  grpc::Slice bytes;
  if (request == nullptr || !request->DumpToSingleSlice(&bytes).ok()) {
    return {grpc::StatusCode::INTERNAL, "the call has no request message"};
  }
  const Duration timeout = HandlerTimeout(context.deadline() - std::chrono::system_clock::now());
  method->second({reinterpret_cast<const char*>(bytes.begin()), bytes.size()}, BootNow() + timeout,
                 pending_.Setter());
  return grpc::Status::OK;
}

bool RawHandlerCall::IsDoneOrWait(grpc::CompletionQueue& queue, void* tag) {
  HF_CHECK(alarm_ == nullptr, "a call waits at most once");
  result_ = pending_.TakeOrWait([&] {
    alarm_ = std::make_unique<grpc::Alarm>();
    alarm_->Set(&queue, gpr_inf_future(GPR_CLOCK_MONOTONIC), tag);
    return [this] { Interrupt(); };
  });
  return result_.has_value();
}

void RawHandlerCall::Interrupt() {
  HF_CHECK(alarm_ != nullptr, "only a call that has waited is interrupted");
  alarm_->Cancel();
}

Result<std::string> RawHandlerCall::TakeResult() {
  if (!result_.has_value()) {
    result_ = pending_.Take();
  }
  return std::move(result_).value_or(
      UnknownOutcomeError("the agent stopped before the request was decided"));
}

}  // namespace holdfast::grpc_front
