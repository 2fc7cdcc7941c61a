// One invocation of a RawMethod, which both gRPC listeners of an agent use. It runs the handler,
// and brings the result back to the thread of the completion queue.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "common/base/time.h"
#include "holdfast/result.h"
#include "service/front/grpc/raw_call.h"
#include "service/front/pending_result.h"

namespace grpc {
class Alarm;
class ByteBuffer;
class CompletionQueue;
class GenericServerContext;
class Status;
}  // namespace grpc

namespace holdfast::grpc_front {

// Returns how long a handler may take if the client waits for `remaining`. The rest is left for the
// response's way back.
Duration HandlerTimeout(Duration remaining);

// Returns the status with which a call to an unknown path must be finished. If the path is not even
// that of a gRPC method, the client is told to use HTTP/1.1 instead.
grpc::Status RejectUnknownMethod(grpc::GenericServerContext& context);

// The methods are for the queue's thread, except for Interrupt().
class RawHandlerCall {
 public:
  RawHandlerCall();
  // The tag of a wait must have been delivered. The handler may still be running.
  ~RawHandlerCall();
  RawHandlerCall(const RawHandlerCall&) = delete;
  RawHandlerCall& operator=(const RawHandlerCall&) = delete;

  // Starts the handler of the call's method. `request` is null if no message has arrived. Fails if
  // there is no such method, or no message.
  grpc::Status Start(const RawMethods& methods, grpc::GenericServerContext& context,
                     const grpc::ByteBuffer* request);
  // Returns true if the handler has finished. Otherwise `queue` delivers `tag` once, when the
  // handler finishes or the wait is interrupted.
  bool IsDoneOrWait(grpc::CompletionQueue& queue, void* tag);
  // Ends the wait early. Any thread may call it, after IsDoneOrWait() has returned false.
  void Interrupt();
  // Returns the handler's result, or kUnknownOutcome if the wait was interrupted before it had one.
  Result<std::string> TakeResult();

 private:
  // The alarm never expires. Cancelling it delivers its tag, and cancelling it again does nothing.
  std::unique_ptr<grpc::Alarm> alarm_;
  // The handler reaches the alarm through this member, so it is destroyed first.
  front::PendingResult<Result<std::string>> pending_;
  std::optional<Result<std::string>> result_;
};

}  // namespace holdfast::grpc_front
