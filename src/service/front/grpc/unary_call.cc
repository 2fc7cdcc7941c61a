#include "service/front/grpc/unary_call.h"

#include <array>
#include <utility>

#include <google/protobuf/arena.h>
#include <google/protobuf/message.h>

#include "service/front/abandoned_wait.h"

namespace holdfast::grpc_front {
namespace {

// Request and response of most calls fit into this, so that they cost no allocation of their own.
constexpr std::size_t kArenaBytes = 1536;

class UnaryCall final : public GrpcCall {
 public:
  UnaryCall(const api::AnyVerb& verb, front::Loop& loop, StreamPtr stream)
      : GrpcCall(loop, std::move(stream)),
        verb_(verb),
        arena_(block_.data(), block_.size()),
        request_(*verb.request().New(&arena_)) {}

 private:
  void OnInput() override {
    if (!AuthenticateAndRead(verb_.name, request_)) {
      return;
    }
    auto request = verb_.read(request_, caller().principal);
    if (!request.ok()) {
      return Finish(RpcStatusOf(request.error()));
    }
    const bool may_wait = verb_.may_wait != nullptr && verb_.may_wait(request_);
    if (!Permit(verb_.access, verb_.name, *request) || (may_wait && !Check(BeginWaiting()))) {
      return;
    }
    if (verb_.prepare != nullptr) {
      verb_.prepare(loop().surroundings(traffic()), caller(), request_, *request);
    }
    KeepConnection();
    tag_ = loop().ProposeWithinBudget(*this, 0, caller(), std::move(*request));
  }

  void OnReply(std::uint32_t /*cookie*/, engine::Reply& reply) override {
    tag_ = 0;
    google::protobuf::Message& response = *verb_.response().New(&arena_);
    front::Routing routing = loop().RoutingOf(reply, verb_.name);
    if (const Status written = verb_.write(request_, reply, response); !written.ok()) {
      return Finish(RpcStatusOf(written.error()), std::move(routing));
    }
    if (loop().agent_hooks() != nullptr) {
      routing.emplace_back("holdfast-agent", "1");
    }
    if (verb_.complete != nullptr) {
      verb_.complete(loop().surroundings(traffic()), caller(), request_, response);
    }
    Write(response);
    Finish({}, std::move(routing));
    // The arena keeps the message, beside its serialized copy.
    loop().ChargeResponse(*this, 2 * static_cast<std::size_t>(response.GetCachedSize()));
  }

  void OnResponseStalled() override { stream().Drop(); }

  void Interrupt(const Error& error) override {
    if (tag_ != 0) {
      loop().Abandon(std::exchange(tag_, 0));
      GrpcCall::Interrupt(loop().stopping() ? error : front::AbandonedWaitError(error));
    }
  }

  // A call that cannot wait counts as open until the engine has replied, even if it was cancelled.
  void OnDone() override {
    if (tag_ != 0 && verb_.may_wait != nullptr) {
      loop().Abandon(std::exchange(tag_, 0));
    }
  }

  const api::AnyVerb& verb_;
  alignas(std::max_align_t) std::array<char, kArenaBytes> block_;
  google::protobuf::Arena arena_;
  google::protobuf::Message& request_;
  std::uint64_t tag_ = 0;  // This is 0 unless a request is in the engine.
};

}  // namespace

void StartUnaryCall(const api::AnyVerb& verb, front::Loop& loop, StreamPtr stream) {
  new UnaryCall(verb, loop, std::move(stream));
}

}  // namespace holdfast::grpc_front
