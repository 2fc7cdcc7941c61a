#include "service/front/grpc/stream_call.h"

#include <deque>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include <google/protobuf/arena.h>

#include "holdfast/v1/stream.pb.h"
#include "service/front/abandoned_wait.h"

namespace holdfast::grpc_front {
namespace {

constexpr std::size_t kResultFrameBytes = std::size_t{1}
                                          << 20U;  // well below a client's default limit of 4 MiB

// While all streams together have this many operations in the engine, one is read only if it has
// few of them. Its own results wake a stream that has stopped.
constexpr std::size_t kAllStreamsPromptMax = 4096;
constexpr std::size_t kBusyStreamPrompt = 128;

// A stream may carry renewals, so it can use a reserve for this long, or until its first waiter.
constexpr Duration kReservedStreamTime = Seconds(1);

// A frame that was read. Operations that are answered at once stay in it until they are.
struct InFrame {
  google::protobuf::Arena arena;
  v1::OperationFrame* frame = v1::OperationFrame::default_instance().New(&arena);
};

// A frame that is being filled with results.
struct OutFrame {
  google::protobuf::Arena arena;
  v1::ResultFrame* frame = v1::ResultFrame::default_instance().New(&arena);
  std::size_t bytes = 0;

  void Reset() {
    arena.Reset();
    frame = v1::ResultFrame::default_instance().New(&arena);
    bytes = 0;
  }
};

// An operation that has no result yet.
struct Flight {
  std::uint64_t tag = 0;  // in the engine; 0: this place is free
  bool waits = false;
  std::shared_ptr<const void>
      owner;  // of `operation`: its frame, or for one that waits a copy of its own
  const v1::Operation* operation = nullptr;
};

class StreamCall final : public GrpcCall {
 public:
  using GrpcCall::GrpcCall;

  void OnReply(std::uint32_t cookie, engine::Reply& reply) override {
    v1::OperationResult& result = NewResult();
    api::WriteResult(*flights_[cookie].operation, reply, result);
    Land(cookie);
    CountResult(result);
  }

  void OnTurnEnd() override { Advance(); }
  void OnPieceSent() override { Advance(); }

 private:
  void Interrupt(const Error& error) override {
    for (std::uint32_t cookie = 0; cookie < flights_.size(); ++cookie) {
      if (flights_[cookie].tag != 0 && flights_[cookie].waits) {
        loop().Abandon(flights_[cookie].tag);
        AddProblem(*flights_[cookie].operation,
                   loop().stopping() ? error : front::AbandonedWaitError(error));
        Land(cookie);
      }
    }
    End(error);
  }

  void OnInput() override {
    if (!is_admitted()) {
      if (!Authenticate("Stream")) {
        return;
      }
      CountIn(loop().streams(traffic()));
      room_ = BeginWaiting();
      if (!room_.ok()) {
        loop().RunAfter(kReservedStreamTime, loop().AddWakeable(*this));
      }
    }
    while (MayRead() && ReadFrame()) {
    }
    paused_ = !MayRead();
    Advance();
  }

  void OnWake() override { End(room_.error()); }

  // A stream that is not read costs nothing, whereas refusing an operation costs almost as much as
  // carrying it out. So under overload the busy streams wait, and the engine's queue stays short.
  bool MayRead() const {
    const bool must_yield =
        prompt_ >= kBusyStreamPrompt && loop().stream_operations() >= kAllStreamsPromptMax;
    return !end_.has_value() && prompt_ + unsent_ < kStreamPromptMax && !must_yield;
  }

  bool ReadFrame() {
    if (in_ == nullptr) {
      in_ = std::make_shared<InFrame>();
    }
    if (!Read(*in_->frame)) {
      return false;
    }
    if (in_->frame->operations_size() > kFrameOperationsMax) {
      End(InvalidArgument(
          "operations", "at most 1024 operations",
          "a frame has " + std::to_string(in_->frame->operations_size()) + " operations"));
    } else {
      for (v1::Operation& operation : *in_->frame->mutable_operations()) {
        Take(operation);
      }
    }
    in_.reset();
    return true;
  }

  void OnDone() override {
    for (std::uint32_t cookie = 0; cookie < flights_.size(); ++cookie) {
      if (flights_[cookie].tag != 0) {
        loop().Abandon(flights_[cookie].tag);
        Land(cookie);
      }
    }
    out_.clear();
  }

  void Take(v1::Operation& operation) {
    const bool waits = api::MayWait(operation);
    if (waits && !room_.ok()) {
      End(room_.error());
      return AddProblem(operation, room_.error());
    }
    if (waits && waits_ >= kStreamWaitsMax) {
      return AddProblem(
          operation, {ErrorCode::kOverloaded,
                      "too many acquires are waiting on this stream, the limit is 16384", "", ""});
    }
    auto request = api::ReadOperation(operation, caller().principal);
    if (!request.ok()) {
      return AddProblem(operation, request.error());
    }
    const Status permitted = loop().Permit(caller(), *request, traffic());
    if (!permitted.ok()) {
      return AddProblem(operation, permitted.error());
    }
    const std::uint32_t cookie = NewFlight();
    Flight& flight = flights_[cookie];
    flight.waits = waits;
    if (waits) {
      // Its frame must not stay for as long as it waits.
      auto copy = std::make_shared<v1::Operation>(operation);
      flight.operation = copy.get();
      flight.owner = std::move(copy);
    } else {
      flight.operation = &operation;
      flight.owner = in_;
    }
    ++(waits ? waits_ : prompt_);
    loop().stream_operations() += waits ? 0 : 1;
    KeepConnection();
    flight.tag = loop().Propose(*this, cookie, std::move(*request));
  }

  std::uint32_t NewFlight() {
    if (free_flights_.empty()) {
      flights_.emplace_back();
      return static_cast<std::uint32_t>(flights_.size() - 1);
    }
    const std::uint32_t cookie = free_flights_.back();
    free_flights_.pop_back();
    return cookie;
  }

  void Land(std::uint32_t cookie) {
    --(flights_[cookie].waits ? waits_ : prompt_);
    loop().stream_operations() -= flights_[cookie].waits ? 0 : 1;
    flights_[cookie] = {};
    free_flights_.push_back(cookie);
  }

  v1::OperationResult& NewResult() {
    if (out_.empty() || out_.back()->bytes >= kResultFrameBytes) {
      out_.push_back(spare_ != nullptr ? std::move(spare_) : std::make_unique<OutFrame>());
    }
    return *out_.back()->frame->add_results();
  }

  void CountResult(const v1::OperationResult& result) {
    out_.back()->bytes += result.ByteSizeLong();
    ++unsent_;
    loop().FlushLater(*this);
  }

  void AddProblem(const v1::Operation& operation, const Error& error) {
    v1::OperationResult& result = NewResult();
    api::WriteProblemResult(operation, error, result);
    CountResult(result);
  }

  // Nothing more is read; what is in the engine is answered, then the stream ends with this error.
  void End(const Error& error) {
    if (!end_.has_value()) {
      end_ = error;
      loop().FlushLater(*this);
    }
  }

  // Starts whatever can be started now: a write, a read, the end.
  void Advance() {
    while (CanWrite() && !out_.empty()) {
      WriteFrame();
    }
    if (MayRead() && std::exchange(paused_, false)) {
      stream().RepeatInputEvent();
    }
    if (prompt_ == 0 && out_.empty() && (end_.has_value() || (is_input_over() && waits_ == 0))) {
      Finish(end_.has_value() ? RpcStatusOf(*end_) : rpc::CallStatus());
    }
  }

  void WriteFrame() {
    std::unique_ptr<OutFrame> out = std::move(out_.front());
    out_.pop_front();
    Write(*out->frame);
    unsent_ -= static_cast<std::size_t>(out->frame->results_size());
    out->Reset();
    spare_ = std::move(out);
  }

  std::shared_ptr<InFrame> in_;  // what is being read
  std::deque<std::unique_ptr<OutFrame>> out_;
  std::unique_ptr<OutFrame> spare_;
  std::vector<Flight> flights_;
  std::vector<std::uint32_t> free_flights_;
  std::size_t prompt_ = 0;  // flights that do not wait
  std::size_t waits_ = 0;   // flights that do
  std::size_t unsent_ = 0;  // results in out_
  std::optional<Error> end_;
  Status room_;          // This is an error if the stream was admitted from a reserve.
  bool paused_ = false;  // Input was left unread.
};

}  // namespace

void StartStreamCall(front::Loop& loop, StreamPtr stream) {
  new StreamCall(loop, std::move(stream));
}

}  // namespace holdfast::grpc_front
