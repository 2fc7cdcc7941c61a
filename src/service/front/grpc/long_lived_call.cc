#include "service/front/grpc/long_lived_call.h"

#include <utility>

#include <grpcpp/server_context.h>

#include "common/base/errors.h"

namespace holdfast::grpc_front {

LastingCall::LastingCall(front::Loop& loop, std::atomic<std::size_t>& gauge)
    : front::Call(loop), gauge_(gauge), context_(std::make_unique<grpc::ServerContext>()) {
  context_->AsyncNotifyWhenDone(done_step_.tag());
}

LastingCall::~LastingCall() {
  if (admitted()) {
    --gauge_;
    loop().Leave();
  }
}

void LastingCall::OnStart(bool ok) {
  if (!ok) {
    return;  // the server shuts down
  }
  Expect(done_step_);  // comes exactly for calls that have started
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

Status LastingCall::AuthenticateAgain() {
  auto caller = CallerOf(loop(), *context_);
  if (!caller.ok()) {
    return caller.error();
  }
  if ((*caller)->principal != caller_->principal) {
    return UnavailableError("the token is another identity's now");
  }
  caller_ = std::move(*caller);
  return {};
}

}  // namespace holdfast::grpc_front
