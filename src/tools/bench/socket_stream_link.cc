// The stream of operations over a plain socket. Operations that become ready while the server's
// flow-control window is closed leave together in the next frame.
#include <algorithm>
#include <deque>
#include <optional>

#include "common/base/errors.h"
#include "holdfast/v1/stream.pb.h"
#include "tools/bench/grpc_wire.h"
#include "tools/bench/socket_links.h"

namespace holdfast::bench {
namespace {

class SocketStreamLink final : public Link, private LoopSocket {
 public:
  SocketStreamLink(SocketLoop& loop, const std::string& endpoint, LinkOwner& owner)
      : LoopSocket(loop, endpoint), timers_(loop), owner_(owner) {}

  Status Connect(LoadTime /*deadline*/) override { return Dial(); }

  void Open() override {
    wire_.emplace(endpoint(), "/holdfast.v1.Operations/Stream", out());
    Write();
  }

  void Send(std::uint64_t tag) override {
    if (wire_.has_value()) {
      outbox_.push_back(tag);
    }
  }

  void Flush() override {
    if (!wire_.has_value()) {
      return;
    }
    while (!outbox_.empty() && !wire_->blocked()) {
      operations_.Clear();
      for (; !outbox_.empty() && operations_.operations_size() < kOperationsMax;
           outbox_.pop_front()) {
        v1::Operation& operation = *operations_.add_operations();
        operation.set_tag(outbox_.front());
        owner_.FillOperation(outbox_.front(), operation);
      }
      std::ignore = operations_.SerializeToString(&message_);
      wire_->Send(message_, out());
    }
    Write();
  }

  void Close() override {
    closed_ = true;
    wire_.reset();
    Disconnect();
  }

  bool Closed() const override { return closed_; }

 private:
  static constexpr int kOperationsMax = 1024;  // The API allows no more in one frame.

  Status OnInput(std::string_view& in, LoadTime now) override {
    if (!wire_.has_value()) {
      return InternalError("the server spoke before the stream was opened");
    }
    Status received = wire_->Receive(in, out());
    while (const std::optional<std::string_view> message = wire_->TakeMessage()) {
      if (!results_.ParseFromArray(message->data(), static_cast<int>(message->size()))) {
        return InternalError("the server sent a message that is not a frame of results");
      }
      for (const v1::OperationResult& result : results_.results()) {
        owner_.OnResult(result, now);
      }
    }
    if (received.ok()) {
      Flush();
    }
    return received;
  }

  void OnBroken(const Error& error) override {
    wire_.reset();
    outbox_.clear();
    const LoadTime now = LoadClock::now();
    timers_.RunAt(now + kRedialDelay, [this] { Reopen(); });
    owner_.OnLost(error, now);
  }

  void Reopen() {
    if (closed_) {
      return;
    }
    if (const Status dialed = Dial(); !dialed.ok()) {
      OnBroken(dialed.error());
      return;
    }
    Open();
    owner_.OnReopened(*this);
    Flush();
  }

  SocketLoop& timers_;
  LinkOwner& owner_;
  std::optional<GrpcWire> wire_;  // It is empty while the stream is not open.
  std::deque<std::uint64_t> outbox_;
  bool closed_ = false;
  // These are members so that their memory is reused.
  v1::OperationFrame operations_;
  v1::ResultFrame results_;
  std::string message_;
};

}  // namespace

std::unique_ptr<Link> MakeSocketStreamLink(SocketLoop& loop, const std::string& endpoint,
                                           LinkOwner& owner) {
  return std::make_unique<SocketStreamLink>(loop, endpoint, owner);
}

}  // namespace holdfast::bench
