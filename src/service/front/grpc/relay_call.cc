#include "service/front/grpc/relay_call.h"

#include <memory>
#include <optional>
#include <unordered_map>
#include <utility>

#include <google/protobuf/descriptor.h>
#include <grpcpp/alarm.h>
#include <grpcpp/impl/codegen/proto_utils.h>
#include <grpcpp/support/async_stream.h>

#include "holdfast/internal/v1/relay.pb.h"
#include "service/front/grpc/long_lived_call.h"
#include "service/front/grpc/rpc.h"
#include "service/relay/link_server.h"

namespace holdfast::grpc_front {
namespace {

class RelayCall final : public LastingCall {
 public:
  RelayCall(front::Loop& loop, grpc::ServerCompletionQueue& queue,
            std::shared_ptr<const AcceptRelay> accept)
      : LastingCall(loop, loop.streams()),
        queue_(queue),
        accept_(std::move(accept)),
        stream_(&context()) {
    (*accept_)(&context(), &stream_, Arrival());
  }

  void OnReply(std::uint32_t cookie, engine::Reply& reply) override {
    tags_.erase(cookie);
    end_->OnReply(cookie, std::move(reply));
    loop().FlushLater(*this);
  }
  void OnTurnEnd() override {
    if (turns_until_read_ > 0 && --turns_until_read_ > 0) {
      loop().FlushLater(*this);
    }
    Advance();
  }
  void OnWake() override { loop().FlushLater(*this); }
  // The agent asks another node, with the same request ids.
  void OnStop() override { End({ErrorCode::kUnavailable, "the server is stopping", "", ""}); }

 private:
  const char* Name() const override { return "Relay"; }
  void AcceptNext() override { new RelayCall(loop(), queue_, accept_); }

  void OnAdmitted() override {
    end_.emplace(Setting());
    Advance();
  }

  relay::ServiceEnd::Setting Setting() {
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
      return End({ErrorCode::kUnavailable, "the agent has ended the link", "", ""});
    }
    const BootTime now = loop().clock().Now();
    Status taken = over_ ? Status() : AuthenticateIfDue(now);
    taken = taken.ok() && !over_ ? end_->OnFrame(in_.body(), now) : taken;
    if (!taken.ok()) {
      return End(taken.error());
    }
    // With each read gRPC sends a window update, which would go before the commit (read_pace.h).
    // The loop flushes once before it submits, and once after.
    turns_until_read_ = 2;
    loop().FlushLater(*this);
  }

  // A link lasts for ever, and new processes come over it: a token that is withdrawn has to end it.
  Status AuthenticateIfDue(BootTime now) {
    if (now < authenticate_at_) {
      return {};
    }
    authenticate_at_ = now + Seconds(1);
    return AuthenticateAgain();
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
    End({ErrorCode::kUnavailable, "the link is broken", "", ""});
  }

  void End(const Error& why) override {
    if (std::exchange(over_, true)) {
      return;
    }
    why_ = why;
    for (const auto& [id, tag] : std::exchange(tags_, {})) {
      loop().Abandon(tag);
    }
    alarm_.Cancel();
    Advance();
  }

  // Starts whatever can be started now.
  void Advance() {
    if (broken_ || loop().closed()) {
      return;
    }
    if (over_) {
      if (!writing_ && why_.has_value()) {
        stream_.Finish(RpcStatusOf(*std::exchange(why_, std::nullopt)), Finishing());
      }
      return;
    }
    const BootTime now = loop().clock().Now();
    end_->Advance(now);
    AskTheEngine();
    if (!writing_) {
      out_.set_body(end_->TakeFrame());
      if (!out_.body().empty()) {
        writing_ = true;
        stream_.Write(out_, Expect(written_step_));
      }
    }
    if (!reading_ && turns_until_read_ == 0 && end_->TakesMore()) {
      reading_ = true;
      stream_.Read(&in_, Expect(read_step_));
    }
    SetAlarm(now);
  }

  void AskTheEngine() {
    for (engine::Proposal& proposal : end_->TakeProposals()) {
      const auto id = static_cast<relay::AskId>(proposal.tag);
      tags_[id] = loop().Propose(*this, id, std::move(proposal.request));
    }
    for (const relay::AskId id : end_->TakeAbandoned()) {
      if (const auto found = tags_.find(id); found != tags_.end()) {
        loop().Abandon(found->second);
        tags_.erase(found);
      }
    }
  }

  void SetAlarm(BootTime now) {
    const BootTime wake = end_->NextWake();
    if (alarm_at_.has_value() && wake < *alarm_at_) {
      alarm_.Cancel();  // and it is set anew when that comes back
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
  std::optional<relay::ServiceEnd> end_;                  // since its admission
  std::unordered_map<relay::AskId, std::uint64_t> tags_;  // in the engine
  internal::v1::RelayFrame in_;
  internal::v1::RelayFrame out_;
  grpc::Alarm alarm_;
  BootTime authenticate_at_{};
  std::optional<BootTime> alarm_at_;
  std::optional<Error> why_;  // to be sent
  int turns_until_read_ = 0;
  bool reading_ = false;
  bool writing_ = false;
  bool over_ = false;
  bool broken_ = false;  // nobody reads any more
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
