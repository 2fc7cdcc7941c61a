// The client side of a bidirectional gRPC stream whose messages are opaque bytes. A standby uses
// one to reach its leader, and an agent to reach the service.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include "common/grpc/completion.h"
#include "common/grpc/open_calls.h"

namespace grpc {
class ClientContext;
class Status;
template <class W, class R>
class ClientAsyncReaderWriter;
}  // namespace grpc

namespace holdfast::rpc {

// `Frame` is a protobuf message with a field `body`. The other two types are parameters only so
// that this header does not need gRPC's. A link is thread-safe, and keeps itself alive from Start
// until gRPC has finished the call.
template <typename Frame, typename Context = grpc::ClientContext,
          typename FinalStatus = grpc::Status>
class FrameLink : public std::enable_shared_from_this<FrameLink<Frame>> {
 public:
  using Stream = grpc::ClientAsyncReaderWriter<Frame, Frame>;
  // Adds metadata and prepares the call. The link keeps the function, so it may own the stub.
  using Prepare = std::function<std::unique_ptr<Stream>(Context&)>;

  // The hooks run in this order, on the completion queue's thread, and never inside a public
  // method.
  struct Hooks {
    std::function<void(std::string frame)> on_frame;
    // Optional. No more frames will arrive; on_finished may still have to wait for a pending write.
    std::function<void()> on_broken;
    std::function<void(const FinalStatus&)> on_finished;
  };

  // The hooks may run until `open` has no calls, so their owner must wait for that.
  FrameLink(OpenCalls& open, Prepare prepare, Hooks hooks)
      : open_calls_(open), prepare_(std::move(prepare)), hooks_(std::move(hooks)) {}

  void Start() {
    open_calls_.Add();
    self_ = this->shared_from_this();
    stream_ = prepare_(context_);
    stream_->StartCall(started_.tag());
  }

  // Queues a frame, or drops it if the link is closed. The caller must bound the queue.
  void Send(std::string frame) {
    const std::lock_guard lock(mutex_);
    if (!closed_) {
      frames_.emplace_back().set_body(std::move(frame));
      WriteNext();
    }
  }

  // Cancels the call, so that its pending operations fail at once.
  void Close() {
    const std::lock_guard lock(mutex_);
    closed_ = true;
    context_.TryCancel();
  }

 private:
  void OnStarted(bool ok) {
    if (!ok) {
      return End();
    }
    stream_->Read(&in_, read_.tag());
    const std::lock_guard lock(mutex_);
    writable_ = true;
    WriteNext();
  }

  void OnRead(bool ok) {
    if (!ok) {
      return End();
    }
    hooks_.on_frame(std::move(*in_.mutable_body()));
    stream_->Read(&in_, read_.tag());
  }

  void OnWritten(bool ok) {
    const std::lock_guard lock(mutex_);
    writing_ = false;
    frames_.pop_front();
    writable_ = ok;  // After a failed write the read fails too, and ends the link.
    if (ended_) {
      stream_->Finish(&status_, finished_.tag());
    }
    WriteNext();
  }

  void End() {
    if (hooks_.on_broken) {
      hooks_.on_broken();
    }
    const std::lock_guard lock(mutex_);
    closed_ = true;
    ended_ = true;
    if (!writing_) {
      stream_->Finish(&status_, finished_.tag());
    }
  }

  void OnFinished(bool /*ok*/) {
    hooks_.on_finished(status_);
    OpenCalls& open_calls = open_calls_;
    self_.reset();  // This may destroy the link.
    open_calls.Remove();
  }

  // The caller holds mutex_.
  void WriteNext() {
    if (writable_ && !closed_ && !writing_ && !frames_.empty()) {
      writing_ = true;
      stream_->Write(frames_.front(), written_.tag());
    }
  }

  OpenCalls& open_calls_;
  const Prepare prepare_;
  const Hooks hooks_;
  std::shared_ptr<FrameLink> self_;
  Context context_;
  std::unique_ptr<Stream> stream_;
  Event<FrameLink> started_{*this, &FrameLink::OnStarted};
  Event<FrameLink> read_{*this, &FrameLink::OnRead};
  Event<FrameLink> written_{*this, &FrameLink::OnWritten};
  Event<FrameLink> finished_{*this, &FrameLink::OnFinished};
  Frame in_;
  FinalStatus status_;

  std::mutex mutex_;
  std::deque<Frame> frames_;  // The first one may be being written.
  bool writable_ = false;
  bool writing_ = false;
  bool closed_ = false;  // Nothing more is written.
  bool ended_ = false;   // Nothing more is read.
};

}  // namespace holdfast::rpc
