#include "service/front/grpc/services.h"

#include <array>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include <google/protobuf/arena.h>
#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>
#include <grpcpp/generic/async_generic_service.h>
#include <grpcpp/impl/codegen/proto_utils.h>
#include <grpcpp/impl/service_type.h>
#include <grpcpp/server_builder.h>
#include <grpcpp/server_context.h>
#include <grpcpp/support/async_stream.h>
#include <grpcpp/support/async_unary_call.h>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "holdfast/v1/admin.pb.h"
#include "holdfast/v1/elections.pb.h"
#include "holdfast/v1/locks.pb.h"
#include "holdfast/v1/quota.pb.h"
#include "holdfast/v1/stream.pb.h"
#include "service/api/table.h"
#include "service/front/abandoned_wait.h"
#include "service/front/grpc/health_call.h"
#include "service/front/grpc/relay_call.h"
#include "service/front/grpc/rpc.h"
#include "service/front/grpc/stream_call.h"
#include "service/front/grpc/watch_call.h"

namespace holdfast::grpc_front {
namespace {

using google::protobuf::Message;

constexpr const char* kStreamMethod = "holdfast.v1.Operations.Stream";

// Calls of one verb that can arrive in one turn without another round through the queue.
constexpr int kAcceptsPerVerb = 4;

// Request and response of most calls fit into this, so that they cost no allocation of their own.
constexpr std::size_t kArenaBytes = 1536;

// A service of gRPC from its description and the tables of the API. Generated code does the same
// with a class for each service and a function for each method.
class TableService final : public grpc::Service {
 public:
  explicit TableService(const google::protobuf::ServiceDescriptor& service) {
    names_.reserve(
        static_cast<std::size_t>(service.method_count()));  // gRPC keeps pointers to them
    for (int i = 0; i < service.method_count(); ++i) {
      const google::protobuf::MethodDescriptor& method = *service.method(i);
      names_.push_back("/" + service.full_name() + "/" + method.name());
      AddMethod(
          new grpc::internal::RpcServiceMethod(names_.back().c_str(), TypeOf(method), nullptr));
      MarkMethodAsync(i);
    }
  }

  void AcceptUnary(int method, grpc::ServerContext* context, Message* request,
                   grpc::ServerAsyncResponseWriter<Message>* writer,
                   grpc::ServerCompletionQueue* queue, void* tag) {
    RequestAsyncUnary(method, context, request, writer, queue, queue, tag);
  }
  template <typename Request, typename Writer>
  void AcceptFeed(int method, grpc::ServerContext* context, Request* request, Writer* writer,
                  grpc::ServerCompletionQueue* queue, void* tag) {
    RequestAsyncServerStreaming(method, context, request, writer, queue, queue, tag);
  }
  template <typename Stream>
  void AcceptStream(int method, grpc::ServerContext* context, Stream* stream,
                    grpc::ServerCompletionQueue* queue, void* tag) {
    RequestAsyncBidiStreaming(method, context, stream, queue, queue, tag);
  }

 private:
  static grpc::internal::RpcMethod::RpcType TypeOf(
      const google::protobuf::MethodDescriptor& method) {
    using Type = grpc::internal::RpcMethod;
    return method.client_streaming()   ? Type::BIDI_STREAMING
           : method.server_streaming() ? Type::SERVER_STREAMING
                                       : Type::NORMAL_RPC;
  }

  std::vector<std::string> names_;
};

struct UnaryMethod {
  const api::AnyVerb& verb;
  TableService& service;
  int index = 0;
  grpc::ServerCompletionQueue& queue;
};

// One call of a unary verb, from before its arrival to after its response.
class UnaryCall final : public front::Call {
 public:
  // Waits for one call, and when it is there for the next, and so on until the server shuts down.
  UnaryCall(front::Loop& loop, const UnaryMethod& method)
      : front::Call(loop),
        method_(method),
        arena_(block_.data(), block_.size()),
        request_(method.verb.request().New(&arena_)),
        writer_(&context_) {
    if (method.verb.may_wait != nullptr) {
      context_.AsyncNotifyWhenDone(done_step_.tag());
    }
    method.service.AcceptUnary(method.index, &context_, request_, &writer_, &method.queue,
                               Expect(start_step_));
  }

  void OnReply(std::uint32_t /*cookie*/, engine::Reply& reply) override {
    tag_ = 0;
    Message* response = method_.verb.response().New(&arena_);
    const Status status = method_.verb.write(*request_, reply, *response);
    if (!status.ok()) {
      Fail(status.error());
    } else if (!loop().closed()) {
      if (method_.verb.complete != nullptr) {
        method_.verb.complete(loop().surroundings(), *caller_, *request_, *response);
      }
      NameTheWay(loop(), reply, context_);
      writer_.Finish(*response, grpc::Status::OK, Expect(finish_step_));
      // The arena keeps the message, beside its serialized copy.
      loop().ChargeResponse(*this, 2 * static_cast<std::size_t>(response->GetCachedSize()));
    }
  }

  void OnStop() override {
    Interrupt(UnavailableError("the server is stopping; retry with the same request id"));
  }
  void OnDrain(const Error& why) override { Interrupt(why); }
  void OnRevocation() override {
    const auto caller = CallerOf(loop(), context_);
    if (!caller.ok() || !(*caller)->IsEquivalentTo(*caller_)) {
      Interrupt(front::TokenRevokedError());
    }
  }
  void OnResponseStalled() override { context_.TryCancel(); }

 private:
  void Interrupt(const Error& error) {
    if (tag_ != 0) {
      loop().Abandon(std::exchange(tag_, 0));
      Fail(loop().stopping() ? error : front::AbandonedWaitError(error));
    }
  }

  void OnStart(bool ok) {
    if (!ok) {
      return;  // the server shuts down
    }
    if (method_.verb.may_wait != nullptr) {
      Expect(done_step_);  // comes exactly for calls that have started
    }
    if (!loop().closed()) {
      new UnaryCall(loop(), method_);
    }
    auto caller = Welcome(loop(), *this, context_, method_.verb.name);
    if (!caller.ok()) {
      return Fail(caller.error());
    }
    caller_ = std::move(*caller);
    auto request = method_.verb.read(*request_, caller_->principal);
    if (!request.ok()) {
      return Fail(request.error());
    }
    const Status permitted =
        loop().Permit(*caller_, method_.verb.access, method_.verb.name, *request);
    if (!permitted.ok()) {
      return Fail(permitted.error());
    }
    if (method_.verb.prepare != nullptr) {
      method_.verb.prepare(loop().surroundings(), *caller_, *request_, *request);
    }
    tag_ = loop().ProposeWithinBudget(*this, 0, *caller_, std::move(*request));
    if (method_.verb.may_wait != nullptr && method_.verb.may_wait(*request_)) {
      loop().AddWaiting(*this);
    }
  }

  // Also when the client went away: then gRPC says that the call was cancelled, or that the
  // response was not sent.
  void OnFinish(bool /*ok*/) {}

  void OnDone(bool /*ok*/) {
    if (tag_ != 0) {
      loop().Abandon(std::exchange(tag_, 0));
    }
  }

  void Fail(const Error& error) {
    if (!loop().closed()) {
      writer_.FinishWithError(RpcStatusOf(error), Expect(finish_step_));
    }
  }

  ~UnaryCall() override {
    if (caller_ != nullptr) {
      loop().Leave();
    }
  }

  const UnaryMethod method_;
  alignas(std::max_align_t) std::array<char, kArenaBytes> block_;
  google::protobuf::Arena arena_;
  grpc::ServerContext context_;
  Message* request_;
  grpc::ServerAsyncResponseWriter<Message> writer_;
  std::shared_ptr<const api::Caller> caller_;  // null: not admitted
  std::uint64_t tag_ = 0;                      // of the request in the engine, if there is one
  Step<UnaryCall> start_step_{*this, &UnaryCall::OnStart};
  Step<UnaryCall> finish_step_{*this, &UnaryCall::OnFinish};
  Step<UnaryCall> done_step_{*this, &UnaryCall::OnDone};
};

}  // namespace

struct Services::Async {
  // By full name, and the method of a full name.
  std::map<std::string, TableService, std::less<>> services;
  HealthService health;
  std::optional<RawMethods> others;
  RawMethods no_others;
  grpc::AsyncGenericService generic;  // for them, and for unknown paths

  static const google::protobuf::MethodDescriptor& Find(const std::string& method) {
    const auto* found =
        google::protobuf::DescriptorPool::generated_pool()->FindMethodByName(method);
    HF_CHECK(found != nullptr, "the tables name methods of the .proto files");
    return *found;
  }
  TableService& ServiceOf(const google::protobuf::MethodDescriptor& method) {
    const google::protobuf::ServiceDescriptor& service = *method.service();
    return services.try_emplace(service.full_name(), service).first->second;
  }
};

Services::Services(std::optional<RawMethods> others) : async_(std::make_unique<Async>()) {
  async_->others = std::move(others);
}
Services::~Services() = default;

void Services::Register(grpc::ServerBuilder& builder) {
  for (const api::Row& row : api::Table()) {
    async_->ServiceOf(Async::Find(row.rpc));
  }
  async_->ServiceOf(Async::Find(kStreamMethod));
  builder.RegisterAsyncGenericService(&async_->generic);
  if (!async_->others.has_value()) {
    async_->ServiceOf(RelayMethod());
  }
  for (auto& [name, service] : async_->services) {
    builder.RegisterService(&service);
  }
  builder.RegisterService(&async_->health.service());
}

void Services::Listen(front::Loop& loop, grpc::ServerCompletionQueue& queue) {
  for (const api::Row& row : api::Table()) {
    const google::protobuf::MethodDescriptor& method = Async::Find(row.rpc);
    for (int i = 0; i < kAcceptsPerVerb; ++i) {
      new UnaryCall(loop, {row.verb, async_->ServiceOf(method), method.index(), queue});
    }
  }
  async_->health.Listen(loop, queue, ServicesOf(async_->others.value_or(RawMethods())));

  const auto target = [&](const char* name) {
    const google::protobuf::MethodDescriptor& method = Async::Find(name);
    return std::pair(&async_->ServiceOf(method), method.index());
  };
  ListenForStreams(loop,
                   [to = target(kStreamMethod), &queue](auto* context, auto* stream, void* tag) {
                     to.first->AcceptStream(to.second, context, stream, &queue, tag);
                   });
  ListenForRawCalls(loop, async_->generic, queue,
                    async_->others.has_value() ? *async_->others : async_->no_others);
  if (!async_->others.has_value()) {
    ListenForRelays(
        loop, queue,
        [&to = async_->ServiceOf(RelayMethod()), &queue](auto* context, auto* stream, void* tag) {
          to.AcceptStream(0, context, stream, &queue, tag);
        });
  }
  const auto feed = [&](const char* name) {
    return [to = target(name), &queue](auto* context, auto* request, auto* writer, void* tag) {
      to.first->AcceptFeed(to.second, context, request, writer, &queue, tag);
    };
  };
  ListenForWatches(loop, feed("holdfast.v1.Locks.Watch"));
  ListenForObservers(loop, feed("holdfast.v1.Elections.Observe"));
  ListenForOfferListeners(loop, feed("holdfast.v1.Quota.Listen"));
  ListenForBackups(loop, feed("holdfast.v1.Admin.Backup"));
}

}  // namespace holdfast::grpc_front
