// Admits and authenticates a streaming gRPC call.
#include "service/front/grpc/long_lived_call.h"

#include <utility>

#include <grpcpp/server_context.h>

namespace holdfast::grpc_front {

LongLivedCall::LongLivedCall(front::Loop& loop, std::atomic<std::size_t>& gauge)
    : front::Call(loop), gauge_(gauge), context_(std::make_unique<grpc::ServerContext>()) {
  context_->AsyncNotifyWhenDone(done_step_.tag());
}

LongLivedCall::~LongLivedCall() {
  if (admitted()) {
    --gauge_;
    loop().Leave();
  }
}

void LongLivedCall::OnStart(bool ok) {
  if (!ok) {
    return;  // The server is shutting down.
  }
  Expect(done_step_);  // gRPC delivers this event only for calls that have started.
  if (loop().closed()) {
    return;
  }
  AcceptNext();
  auto caller = Welcome(loop(), *this, *context_, Name());
  if (!caller.ok()) {
    return End(caller.error());
  }
  caller_ = std::move(*caller);
  ++gauge_;
  loop().AddWaiting(*this);
  OnAdmitted();
}

void LongLivedCall::OnRevocation() {
  auto caller = CallerOf(loop(), *context_);
  if (!caller.ok() || !(*caller)->IsEquivalentTo(*caller_)) {
    return Interrupt(front::TokenRevokedError());
  }
  caller_ = std::move(*caller);
}

}  // namespace holdfast::grpc_front
