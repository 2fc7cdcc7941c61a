// The calling end of a stream whose messages are only bytes: a standby's link to its leader, an
// agent's to the service.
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

// `Frame` has the field `body`. Thread-safe. Lives until gRPC is done with it.
// The other two are parameters only so that gRPC's headers are not needed before it is used.
template <typename Frame, typename Context = grpc::ClientContext, typename Outcome = grpc::Status>
class FrameLink : public std::enable_shared_from_this<FrameLink<Frame>> {
 public:
  using Stream = grpc::ClientAsyncReaderWriter<Frame, Frame>;
  // Adds metadata and prepares the call. It is kept as long as the link, with the stub in it.
  using Prepare = std::function<std::unique_ptr<Stream>(Context&)>;

  // On the thread of the queue, in this order, and never inside a method of the link.
  struct Hooks {
    std::function<void(std::string frame)> on_frame;
    // Nothing more comes. Its status may have to wait for a write. May be empty.
    std::function<void()> on_broken;
    std::function<void(const Outcome&)> on_finished;
  };

  // Until `open` has no calls, the hooks may run.
  FrameLink(OpenCalls& open, Prepare prepare, Hooks hooks)
      : open_calls_(open), prepare_(std::move(prepare)), hooks_(std::move(hooks)) {}

  void Start() {
    open_calls_.Add();
    self_ = this->shared_from_this();
    stream_ = prepare_(context_);
    stream_->StartCall(started_.tag());
  }

  // The caller bounds what waits here.
  void Send(std::string frame) {
    const std::lock_guard lock(mutex_);
    if (!closed_) {
      frames_.emplace_back().set_body(std::move(frame));
      WriteNext();
    }
  }

  // What it waits for ends at once, without success.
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
    writable_ = ok;  // else the read ends, too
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
    self_.reset();  // perhaps the last one
    open_calls.Remove();
  }

  // Under mutex_.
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
  Outcome status_;

  std::mutex mutex_;
  std::deque<Frame> frames_;  // the first one may be on its way
  bool writable_ = false;
  bool writing_ = false;
  bool closed_ = false;  // nothing more is written
  bool ended_ = false;   // nothing more is read
};

}  // namespace holdfast::rpc
