// The base class of the gRPC calls on a front's loop. It admits and authenticates a call, and
// counts it against the loop's limit until it ends. A call owns itself, as every front::Call does.
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>

#include "common/grpc/server_call.h"
#include "service/front/loop.h"

namespace holdfast::grpc_front {

inline constexpr std::size_t kRequestBytesMax = std::size_t{4} << 20U;
// This applies to the methods that need no identity, whose requests have only a name.
inline constexpr std::size_t kPublicRequestBytesMax = std::size_t{16} << 10U;

using StreamPtr = std::shared_ptr<http::Http2Stream>;

// The status has a Problem in its details.
rpc::CallStatus RpcStatusOf(const Error& error);

class GrpcCall : public front::Call, public rpc::ServerCall {
 public:
  GrpcCall(front::Loop& loop, StreamPtr stream, std::size_t max_message_bytes = kRequestBytesMax);
  ~GrpcCall() override;

  void OnReply(std::uint32_t /*cookie*/, engine::Reply& /*reply*/) override {}
  void OnStop() override;
  void OnDrain(const Error& why) override { Interrupt(why); }
  void OnRevocation() final;

 protected:
  // Each of the following checks returns false if it has failed, and has then finished the call.
  bool Admit();
  // Admits the call, and authenticates the caller. `verb` names it in the audit log.
  bool Authenticate(const char* verb);
  // Authenticates the caller before it waits for the call's only message, and reads that. It also
  // returns false until the message is complete, and succeeds only once.
  bool AuthenticateAndRead(const char* verb, google::protobuf::MessageLite& request);
  // Lets a stream stay open that needs no identity.
  bool BeginPublicStream();
  bool Permit(api::Access access, const char* verb, const engine::Request& request);
  bool Check(const Status& status);

  // Lets an admitted call stay open for long. Fails if its room is needed for probes and renewals.
  Status BeginWaiting();
  // This must precede each request that may take a lock or a session. An agent releases those when
  // their connection closes, so it must keep that open.
  void KeepConnection();
  // The gauge counts the call from now on.
  void CountIn(std::atomic<std::size_t>& gauge);
  bool is_admitted() const { return is_admitted_; }
  const api::Caller& caller() const { return *caller_; }

  // Ends the call, including its requests that wait for a lock.
  virtual void Interrupt(const Error& error) { Finish(RpcStatusOf(error)); }
  // Runs when the call has finished, was cancelled, or has lost its connection.
  virtual void OnDone() {}

 private:
  void OnClosed() final { closed_step_.OnCompletion(true); }
  void OnStreamClosed(bool /*ok*/) { OnDone(); }
  Result<std::shared_ptr<const api::Caller>> FindCaller() const;
  Status NameSender();
  void Leave();

  // The loop keeps the call until this step has completed.
  Step<GrpcCall> closed_step_{*this, &GrpcCall::OnStreamClosed};
  std::shared_ptr<const api::Caller> caller_;
  std::atomic<std::size_t>* gauge_ = nullptr;
  bool is_admitted_ = false;
  bool has_checked_head_ = false;
};

}  // namespace holdfast::grpc_front
