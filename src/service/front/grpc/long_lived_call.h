// The base class of streams, watches and the links of agents. It accepts the call, authenticates
// it, and counts it against the loop's limit until it ends.
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>

#include "service/front/grpc/rpc.h"

namespace holdfast::grpc_front {

class LongLivedCall : public front::Call {
 public:
  void OnDrain(const Error& why) final { Interrupt(why); }
  void OnRevocation() final;

 protected:
  // `gauge` counts the call once it is admitted. The derived constructor must request the call from
  // gRPC, with context() and StartTag().
  LongLivedCall(front::Loop& loop, std::atomic<std::size_t>& gauge);
  ~LongLivedCall() override;

  // Returns the name of the method, for the audit log.
  virtual const char* Name() const = 0;
  // Creates the object that waits for the next call of this method.
  virtual void AcceptNext() = 0;
  // Runs once the call has been admitted and authenticated.
  virtual void OnAdmitted() = 0;
  // Ends the call with this error as soon as possible. It also runs for a call that was not
  // admitted.
  virtual void End(const Error& error) = 0;
  // The same, but it also ends the requests of the call that wait for a lock.
  virtual void Interrupt(const Error& error) { End(error); }
  // Runs when the call has finished, was cancelled, or has lost its connection.
  virtual void OnDone() = 0;

  // These return the completion tags for requesting the call and for finishing it.
  void* StartTag() { return Expect(start_step_); }
  void* FinishTag() { return Expect(finish_step_); }

  grpc::ServerContext& context() { return *context_; }
  bool admitted() const { return caller_ != nullptr; }
  const api::Caller& caller() const { return *caller_; }

 private:
  void OnStart(bool ok);
  void OnFinished(bool /*ok*/) {}
  void OnOver(bool /*ok*/) { OnDone(); }

  std::atomic<std::size_t>& gauge_;
  const std::unique_ptr<grpc::ServerContext> context_;
  std::shared_ptr<const api::Caller> caller_;
  Step<LongLivedCall> start_step_{*this, &LongLivedCall::OnStart};
  Step<LongLivedCall> finish_step_{*this, &LongLivedCall::OnFinished};
  Step<LongLivedCall> done_step_{*this, &LongLivedCall::OnOver};
};

}  // namespace holdfast::grpc_front
