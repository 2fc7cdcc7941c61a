// Moves the frames of one agent's link between its gRPC stream and relay::LinkServer.
#include "service/front/grpc/relay_call.h"

#include <memory>
#include <optional>
#include <unordered_map>
#include <utility>

#include "common/base/errors.h"
#include "holdfast/internal/v1/relay.pb.h"
#include "service/relay/link_server.h"

namespace holdfast::grpc_front {
namespace {

class RelayCall final : public GrpcCall {
 public:
  using GrpcCall::GrpcCall;

  void OnReply(std::uint32_t cookie, engine::Reply& reply) override {
    tags_.erase(cookie);
    server_->OnReply(cookie, std::move(reply));
    loop().FlushLater(*this);
  }
  void OnTurnEnd() override { Advance(); }
  void OnPieceSent() override { Advance(); }
  void OnWake() override { loop().FlushLater(*this); }

 private:
  relay::LinkServer::Options MakeServerOptions() {
    return {.caller = caller(),
            .cluster = [this] { return ClusterOf(loop().runner().Stats()); },
            .permit =
                [this](const engine::Request& request) {
                  return loop().Permit(caller(), request, traffic());
                },
            .hub = &loop().runner().watches(),
            .wake = wake_};
  }

  // The link carries keepalives, so it may use the room that is reserved for renewals.
  void OnInput() override {
    if (!is_admitted()) {
      if (!Authenticate("Relay")) {
        return;
      }
      CountIn(loop().streams(traffic()));
      loop().AddWaiting(*this);
      wake_ = loop().AddWakeable(*this);
      server_.emplace(MakeServerOptions());
    }
    for (internal::v1::RelayFrame frame; server_->CanReadMore() && Read(frame);) {
      if (const Status status = server_->OnFrame(frame.body(), loop().clock().Now());
          !status.ok()) {
        return Interrupt(status.error());
      }
      SubmitToEngine();
    }
    is_paused_ = !server_->CanReadMore();
    if (is_input_over()) {
      return Interrupt(UnavailableError("the agent closed the connection"));
    }
    loop().FlushLater(*this);
  }

  void OnDone() override {
    for (const auto& [id, tag] : std::exchange(tags_, {})) {
      loop().Abandon(tag);
    }
  }

  // The agent then retries at another node, with the same request ids.
  void Interrupt(const Error& why) override {
    OnDone();
    GrpcCall::Interrupt(why);
  }

  // Starts every write, read, proposal and timer that can start now.
  void Advance() {
    if (is_finished() || loop().closed()) {
      return;
    }
    const BootTime now = loop().clock().Now();
    server_->Advance(now);
    SubmitToEngine();
    while (CanWrite()) {
      internal::v1::RelayFrame frame;
      frame.set_body(server_->TakeFrame());
      if (frame.body().empty()) {
        break;
      }
      Write(frame);
    }
    if (server_->CanReadMore() && std::exchange(is_paused_, false)) {
      stream().RepeatInputEvent();
    }
    SetTimer(now);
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

  // A timer cannot be cancelled, but one that is no longer needed only causes an idle Advance.
  void SetTimer(BootTime now) {
    const BootTime wake = server_->NextWake();
    if (wake != BootTime::max() && (wake < timer_at_ || timer_at_ <= now)) {
      timer_at_ = wake;
      loop().RunAfter(wake - now, wake_);
    }
  }

  std::optional<relay::LinkServer> server_;  // It exists once the call is admitted.
  std::unordered_map<relay::MessageId, std::uint64_t> tags_;  // The requests in the engine.
  std::function<void()> wake_;
  BootTime timer_at_{};
  bool is_paused_ = false;  // Input was left unread.
};

}  // namespace

void StartRelayCall(front::Loop& loop, StreamPtr stream) {
  new RelayCall(loop, std::move(stream));
}

}  // namespace holdfast::grpc_front
