#include "grpc_front/relay_call.h"

#include <memory>
#include <optional>
#include <unordered_map>
#include <utility>

#include <google/protobuf/descriptor.h>
#include <grpcpp/alarm.h>
#include <grpcpp/impl/codegen/proto_utils.h>
#include <grpcpp/server_context.h>
#include <grpcpp/support/async_stream.h>

#include "grpc_front/rpc.h"
#include "holdfast/internal/v1/relay.pb.h"
#include "relay/service_end.h"

namespace holdfast::grpc_front {
namespace {

class RelayCall final : public front::Call {
 public:
  RelayCall(front::Loop& loop, grpc::ServerCompletionQueue& queue,
            std::shared_ptr<const AcceptRelay> accept)
      : front::Call(loop), queue_(queue), accept_(std::move(accept)), stream_(&context_) {
    context_.AsyncNotifyWhenDone(done_step_.tag());
    (*accept_)(&context_, &stream_, Expect(start_step_));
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
  void OnStart(bool ok) {
    if (!ok) {
      return;  // the server shuts down
    }
    Expect(done_step_);  // comes exactly for calls that have started
    if (loop().closed()) {
      return;
    }
    new RelayCall(loop(), queue_, accept_);
    auto caller = Welcome(loop(), *this, context_, "Relay");
    if (!caller.ok()) {
      return End(caller.error());
    }
    caller_ = std::move(*caller);
    ++loop().streams();
    loop().AddWaiting(*this);
    end_.emplace(Setting());
    Advance();
  }

  relay::ServiceEnd::Setting Setting() {
    return {.principal = caller_->principal,
            .cluster = [this] { return ClusterOf(loop().runner().Stats()); },
            .scripts = caller_->scripts,
            .permit =
                [this](bool administers, const engine::Request& request) {
                  return loop().Permit(*caller_,
                                       administers ? api::Access::kAdmin : api::Access::kUser,
                                       "Relay", request);
                },
            .may_use = [this](const std::string& name) { return api::MayUse(*caller_, name); },
            .may_see =
                [this](const std::string& resource) {
                  return api::CheckResource(*caller_, resource, /*changes=*/false).ok();
                },
            .hub = &loop().runner().watches(),
            .wake = loop().AddWakeable(*this)};
  }

  void OnRead(bool ok) {
    reading_ = false;
    if (!ok) {
      return End({ErrorCode::kUnavailable, "the agent has ended the link", "", ""});
    }
    const BootTime now = loop().clock().Boot();
    Status taken = over_ ? Status() : AuthenticateAgain(now);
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
  Status AuthenticateAgain(BootTime now) {
    if (now < authenticate_at_) {
      return {};
    }
    authenticate_at_ = now + Seconds(1);
    auto caller = CallerOf(loop(), context_);
    if (!caller.ok()) {
      return caller.error();
    }
    if ((*caller)->principal != caller_->principal) {
      return Error{ErrorCode::kUnavailable, "the token is another identity's now", "", ""};
    }
    caller_ = std::move(*caller);
    return {};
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

  void OnFinish(bool /*ok*/) {}

  void OnDone(bool /*ok*/) {
    broken_ = true;
    End({ErrorCode::kUnavailable, "the link is broken", "", ""});
  }

  void End(const Error& why) {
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
        stream_.Finish(RpcStatusOf(*std::exchange(why_, std::nullopt)), Expect(finish_step_));
      }
      return;
    }
    const BootTime now = loop().clock().Boot();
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

  ~RelayCall() override {
    if (caller_ != nullptr) {
      --loop().streams();
      loop().Leave();
    }
  }

  grpc::ServerCompletionQueue& queue_;
  const std::shared_ptr<const AcceptRelay> accept_;
  grpc::ServerContext context_;
  grpc::ServerAsyncReaderWriter<internal::v1::RelayFrame, internal::v1::RelayFrame> stream_;
  std::shared_ptr<const api::Caller> caller_;             // null: not admitted
  std::optional<relay::ServiceEnd> end_;                  // since it is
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
  Step<RelayCall> start_step_{*this, &RelayCall::OnStart};
  Step<RelayCall> read_step_{*this, &RelayCall::OnRead};
  Step<RelayCall> written_step_{*this, &RelayCall::OnWritten};
  Step<RelayCall> alarm_step_{*this, &RelayCall::OnAlarm};
  Step<RelayCall> finish_step_{*this, &RelayCall::OnFinish};
  Step<RelayCall> done_step_{*this, &RelayCall::OnDone};
};

}  // namespace

const google::protobuf::MethodDescriptor& RelayMethod() {
  return *internal::v1::RelayFrame::descriptor()->file()->service(0)->method(0);
}

void ListenForRelays(front::Loop& loop, grpc::ServerCompletionQueue& queue, AcceptRelay accept) {
  new RelayCall(loop, queue, std::make_shared<const AcceptRelay>(std::move(accept)));
}

}  // namespace holdfast::grpc_front
