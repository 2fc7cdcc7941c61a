// Moves the frames of one agent's link between its gRPC stream and relay::LinkServer.
#include "service/front/grpc/relay_call.h"

#include <memory>
#include <optional>
#include <unordered_map>
#include <utility>

#include <google/protobuf/descriptor.h>
#include <grpcpp/alarm.h>
#include <grpcpp/impl/codegen/proto_utils.h>
#include <grpcpp/support/async_stream.h>

#include "common/base/errors.h"
#include "holdfast/internal/v1/relay.pb.h"
#include "service/front/grpc/long_lived_call.h"
#include "service/front/grpc/rpc.h"
#include "service/relay/link_server.h"

namespace holdfast::grpc_front {
namespace {

class RelayCall final : public LongLivedCall {
 public:
  RelayCall(front::Loop& loop, grpc::ServerCompletionQueue& queue,
            std::shared_ptr<const AcceptRelay> accept)
      : LongLivedCall(loop, loop.streams()),
        queue_(queue),
        accept_(std::move(accept)),
        stream_(&context()) {
    (*accept_)(&context(), &stream_, StartTag());
  }

  void OnReply(std::uint32_t cookie, engine::Reply& reply) override {
    tags_.erase(cookie);
    server_->OnReply(cookie, std::move(reply));
    loop().FlushLater(*this);
  }
  void OnTurnEnd() override {
    if (turns_until_read_ > 0 && --turns_until_read_ > 0) {
      loop().FlushLater(*this);
    }
    Advance();
  }
  void OnWake() override { loop().FlushLater(*this); }
  // The agent then retries at another node, with the same request ids.
  void OnStop() override { End(UnavailableError("the server is stopping")); }

 private:
  const char* Name() const override { return "Relay"; }
  void AcceptNext() override { new RelayCall(loop(), queue_, accept_); }

  void OnAdmitted() override {
    server_.emplace(MakeServerOptions());
    Advance();
  }

  relay::LinkServer::Options MakeServerOptions() {
    return {.caller = caller(),
            .cluster = [this] { return ClusterOf(loop().runner().Stats()); },
            .permit =
                [this](const engine::Request& request) { return loop().Permit(caller(), request); },
            .hub = &loop().runner().watches(),
            .wake = loop().AddWakeable(*this)};
  }

  void OnRead(bool ok) {
    reading_ = false;
    if (!ok) {
      return End(UnavailableError("the agent closed the connection"));
    }
    const Status status = ended_ ? Status() : server_->OnFrame(in_.body(), loop().clock().Now());
    if (!status.ok()) {
      return End(status.error());
    }
    // gRPC sends a window update with each read, which would delay the commit (read_pace.h). So the
    // next read waits for two flushes: the loop flushes once before it submits, and once after.
    turns_until_read_ = 2;
    loop().FlushLater(*this);
  }

  void OnWritten(bool ok) {
    writing_ = false;
    broken_ = broken_ || !ok;
    Advance();
  }

  void OnAlarm(bool /*ok*/) {
    alarm_at_.reset();
    Advance();
  }

  void OnDone() override {
    broken_ = true;
    End(UnavailableError("the connection to the agent broke"));
  }

  void End(const Error& why) override {
    if (std::exchange(ended_, true)) {
      return;
    }
    end_error_ = why;
    for (const auto& [id, tag] : std::exchange(tags_, {})) {
      loop().Abandon(tag);
    }
    alarm_.Cancel();
    Advance();
  }

  // Starts every write, read, proposal and alarm that can start now.
  void Advance() {
    if (broken_ || loop().closed()) {
      return;
    }
    if (ended_) {
      if (!writing_ && end_error_.has_value()) {
        stream_.Finish(RpcStatusOf(*std::exchange(end_error_, std::nullopt)), FinishTag());
      }
      return;
    }
    const BootTime now = loop().clock().Now();
    server_->Advance(now);
    SubmitToEngine();
    if (!writing_) {
      out_.set_body(server_->TakeFrame());
      if (!out_.body().empty()) {
        writing_ = true;
        stream_.Write(out_, Expect(written_step_));
      }
    }
    if (!reading_ && turns_until_read_ == 0 && server_->CanReadMore()) {
      reading_ = true;
      stream_.Read(&in_, Expect(read_step_));
    }
    SetAlarm(now);
  }

  void SubmitToEngine() {
    for (engine::Proposal& proposal : server_->TakeProposals()) {
      const auto id = static_cast<relay::MessageId>(proposal.tag);
      tags_[id] = loop().Propose(*this, id, std::move(proposal.request));
    }
    for (const relay::MessageId id : server_->TakeAbandoned()) {
      if (const auto found = tags_.find(id); found != tags_.end()) {
        loop().Abandon(found->second);
        tags_.erase(found);
      }
    }
  }

  void SetAlarm(BootTime now) {
    const BootTime wake = server_->NextWake();
    if (alarm_at_.has_value() && wake < *alarm_at_) {
      alarm_.Cancel();  // OnAlarm sets it again.
    } else if (!alarm_at_.has_value() && wake != BootTime::max()) {
      alarm_at_ = wake;
      alarm_.Set(&queue_,
                 gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC),
                              gpr_time_from_nanos((wake - now).count(), GPR_TIMESPAN)),
                 Expect(alarm_step_));
    }
  }

  grpc::ServerCompletionQueue& queue_;
  const std::shared_ptr<const AcceptRelay> accept_;
  grpc::ServerAsyncReaderWriter<internal::v1::RelayFrame, internal::v1::RelayFrame> stream_;
  std::optional<relay::LinkServer> server_;  // It exists once the call is admitted.
  std::unordered_map<relay::MessageId, std::uint64_t> tags_;  // The requests in the engine.
  internal::v1::RelayFrame in_;
  internal::v1::RelayFrame out_;
  grpc::Alarm alarm_;
  std::optional<BootTime> alarm_at_;
  std::optional<Error> end_error_;  // The error that still has to be sent.
  int turns_until_read_ = 0;
  bool reading_ = false;
  bool writing_ = false;
  bool ended_ = false;
  bool broken_ = false;  // The agent can no longer receive anything.
  Step<RelayCall> read_step_{*this, &RelayCall::OnRead};
  Step<RelayCall> written_step_{*this, &RelayCall::OnWritten};
  Step<RelayCall> alarm_step_{*this, &RelayCall::OnAlarm};
};

}  // namespace

const google::protobuf::MethodDescriptor& RelayMethod() {
  return *internal::v1::RelayFrame::descriptor()->file()->service(0)->method(0);
}

void ListenForRelays(front::Loop& loop, grpc::ServerCompletionQueue& queue, AcceptRelay accept) {
  new RelayCall(loop, queue, std::make_shared<const AcceptRelay>(std::move(accept)));
}

}  // namespace holdfast::grpc_front
