// What streams, watches and the links of agents do alike: arrive, be admitted, be counted, leave.
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>

#include "service/front/grpc/rpc.h"

namespace holdfast::grpc_front {

class LastingCall : public front::Call {
 protected:
  // `gauge` counts it from its admission on. The derived constructor asks gRPC for the call, with
  // context() and Arrival().
  LastingCall(front::Loop& loop, std::atomic<std::size_t>& gauge);
  ~LastingCall() override;

  // For the audit log.
  virtual const char* Name() const = 0;
  // Makes a new call that waits to arrive.
  virtual void AcceptNext() = 0;
  virtual void OnAdmitted() = 0;
  // Ends the call with this error, as soon as it can. Also of one that was not admitted.
  virtual void End(const Error& error) = 0;
  // The call is over: finished, cancelled, or its connection is gone.
  virtual void OnDone() = 0;

  // Tags, of the request for the call and of its Finish.
  void* Arrival() { return Expect(start_step_); }
  void* Finishing() { return Expect(finish_step_); }

  grpc::ServerContext& context() { return *context_; }
  bool admitted() const { return caller_ != nullptr; }
  const api::Caller& caller() const { return *caller_; }

  // Asks again who the caller is, by the identities of now. An error unless it is the same.
  Status AuthenticateAgain();

 private:
  void OnStart(bool ok);
  void OnFinished(bool /*ok*/) {}
  void OnOver(bool /*ok*/) { OnDone(); }

  std::atomic<std::size_t>& gauge_;
  const std::unique_ptr<grpc::ServerContext> context_;
  std::shared_ptr<const api::Caller> caller_;
  Step<LastingCall> start_step_{*this, &LastingCall::OnStart};
  Step<LastingCall> finish_step_{*this, &LastingCall::OnFinished};
  Step<LastingCall> done_step_{*this, &LastingCall::OnOver};
};

}  // namespace holdfast::grpc_front
