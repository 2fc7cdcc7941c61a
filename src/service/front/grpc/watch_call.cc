#include "service/front/grpc/watch_call.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include <grpcpp/impl/codegen/proto_utils.h>
#include <grpcpp/support/async_stream.h>

#include "holdfast/v1/admin.pb.h"
#include "holdfast/v1/elections.pb.h"
#include "holdfast/v1/locks.pb.h"
#include "holdfast/v1/quota.pb.h"
#include "service/api/fields.h"
#include "service/api/quota.h"
#include "service/front/backup_sender.h"
#include "service/front/grpc/long_lived_call.h"
#include "service/front/grpc/rpc.h"
#include "service/front/leader_feed.h"
#include "service/quota/coordinator_thread.h"

namespace holdfast::grpc_front {
namespace {

constexpr std::size_t kTakenAtOnce = 64;

// What each kind of server stream does: subscribe, write one message at a time, end.
template <typename Request, typename Response>
class FeedCall : public LongLivedCall {
 public:
  using Accept = std::function<void(grpc::ServerContext*, Request*,
                                    grpc::ServerAsyncWriter<Response>*, void*)>;

  FeedCall(front::Loop& loop, std::shared_ptr<const Accept> accept)
      : LongLivedCall(loop, loop.watches()), accept_(std::move(accept)), writer_(&context()) {
    (*accept_)(&context(), &request_, &writer_, StartTag());
  }

  void OnStop() final { End({ErrorCode::kUnavailable, "the server is stopping", "", ""}); }

 protected:
  ~FeedCall() override { Unsubscribe(); }

  // The call has arrived: reads the request. What it returns goes to the engine if the caller may
  // use its namespace.
  virtual Result<api::EngineRequest> ReadRequest(Request& request,
                                                 const std::string& principal) = 0;
  // A message was sent, or the engine or the hub has something: writes the next message if there is
  // one.
  virtual void Pump() = 0;
  virtual api::Access RequiredAccess() const { return api::Access::kUser; }
  // What feeds it.
  virtual engine::WatchHub& Hub(const std::string& name_space) const {
    return WatchesOf(name_space);
  }

  const std::shared_ptr<const Accept>& accept() const { return accept_; }
  Request& request() { return request_; }
  bool Over() const { return over_ || loop().closed(); }
  bool CanWrite() const { return !writing_ && !Over(); }
  bool writing() const { return writing_; }
  void Write(const Response& response) {
    writing_ = true;
    writer_.Write(response, Expect(written_step_));
  }

  bool Subscribe(const engine::WatchFilter& filter, std::uint64_t after_index) {
    hub_ = &Hub(filter.name_space);
    subscription_ = hub_->Subscribe(filter, after_index, loop().AddWakeable(*this));
    if (subscription_.id == 0) {
      End(subscription_.refusal);
    }
    return subscription_.id != 0;
  }
  const Error& refusal() const { return subscription_.refusal; }
  std::uint64_t started_at() const { return subscription_.started_at; }
  std::vector<engine::WatchItem> TakeItems(std::size_t max) {
    return hub_->Take(subscription_.id, max);
  }

  // Ends the call with this error as soon as no write is in flight.
  void End(const Error& error) override { EndWith(RpcStatusOf(error)); }
  void EndWith(const grpc::Status& status) {
    if (!over_) {
      over_ = true;
      end_ = status;
      FinishIfIdle();
    }
  }

 private:
  void OnAdmitted() final {
    auto query = ReadRequest(request_, caller().principal);
    if (!query.ok()) {
      return End(query.error());
    }
    const Status permitted = loop().Permit(caller(), RequiredAccess(), Name(), *query);
    if (!permitted.ok()) {
      return End(permitted.error());
    }
    loop().Propose(*this, 0, std::move(*query));
  }

  void OnWritten(bool ok) {
    writing_ = false;
    if (!ok) {
      over_ = true;  // nobody reads any more: the end of the call follows
    }
    FinishIfIdle();
    if (CanWrite()) {
      Pump();
    }
  }

  void OnDone() final {
    over_ = true;
    end_.reset();
    Unsubscribe();
  }

  void FinishIfIdle() {
    if (end_.has_value() && !writing_ && !loop().closed()) {
      writer_.Finish(*end_, FinishTag());
      end_.reset();
      Unsubscribe();
    }
  }

  void Unsubscribe() {
    if (subscription_.id != 0) {
      hub_->Unsubscribe(std::exchange(subscription_.id, 0));
    }
  }

  const std::shared_ptr<const Accept> accept_;
  Request request_;
  grpc::ServerAsyncWriter<Response> writer_;
  engine::WatchHub* hub_ = nullptr;  // since there is a subscription
  engine::WatchHub::Subscription subscription_;
  std::optional<grpc::Status> end_;  // to be sent
  bool writing_ = false;
  bool over_ = false;  // no more messages
  Step<FeedCall> written_step_{*this, &FeedCall::OnWritten};
};

class WatchCall final : public FeedCall<v1::WatchRequest, v1::WatchResponse> {
 public:
  using FeedCall::FeedCall;

  // The answer whether the namespace exists.
  void OnReply(std::uint32_t /*cookie*/, engine::Reply& reply) override {
    if (const auto* error = std::get_if<Error>(&reply.answer)) {
      return End(*error);
    }
    const auto* view = std::get_if<core::View>(&reply.answer);
    const auto* found = view == nullptr ? nullptr : std::get_if<core::NamespaceView>(view);
    if (found == nullptr || found->result != core::NamespaceResult::kOk) {
      return End(api::NoNamespace(start_.filter.name_space));
    }
    if (!Over() && Subscribe(start_.filter, start_.after_index)) {
      v1::WatchResponse response;
      response.set_started_at(started_at());
      Write(response);
    }
  }

  void OnWake() override { Pump(); }

 private:
  void AcceptNext() override { new WatchCall(loop(), accept()); }
  const char* Name() const override { return "Watch"; }

  Result<api::EngineRequest> ReadRequest(v1::WatchRequest& request,
                                         const std::string& /*principal*/) override {
    auto start = api::ReadWatch(request);
    if (!start.ok()) {
      return start.error();
    }
    start_ = std::move(*start);
    return api::EngineRequest(
        core::Query(core::GetNamespace{start_.filter.name_space, start_.filter.prefix}));
  }

  void Pump() override {
    if (!CanWrite()) {
      return;
    }
    if (next_ == items_.size()) {
      items_ = TakeItems(kTakenAtOnce);
      next_ = 0;
    }
    if (next_ < items_.size()) {
      v1::WatchResponse response;
      api::WriteWatchItem(items_[next_++], response);
      Write(response);
    }
    if (const Error* end = engine::EndOf(items_); end != nullptr && next_ == items_.size()) {
      End(*end);
    }
  }

  api::WatchStart start_;
  std::vector<engine::WatchItem> items_;  // taken from the hub
  std::size_t next_ = 0;                  // of items_, to be written
};

class ObserveCall final : public FeedCall<v1::LeaderRequest, v1::LeaderResponse> {
 public:
  using FeedCall::FeedCall;

  void OnReply(std::uint32_t /*cookie*/, engine::Reply& reply) override {
    feed_->OnReply(reply);
    latest_.Clear();
    const Status status = api::kLeader.write(request(), reply, latest_);
    if (!status.ok()) {
      return End(status.error());
    }
    Pump();
    Ask();
  }

  void OnWake() override {
    if (Over()) {
      return;
    }
    const std::vector<engine::WatchItem> items = TakeItems(engine::WatchHub::kBufferMax + 1);
    if (const Error* end = engine::EndOf(items); end != nullptr) {
      return End(*end);
    }
    feed_->OnItems(items);
    Ask();
  }

 private:
  void AcceptNext() override { new ObserveCall(loop(), accept()); }
  const char* Name() const override { return "Observe"; }

  Result<api::EngineRequest> ReadRequest(v1::LeaderRequest& request,
                                         const std::string& principal) override {
    auto query = api::kLeader.read(request, principal);
    if (!query.ok()) {
      return query;
    }
    if (!Subscribe({request.namespace_(), request.resource(), true}, 0)) {
      return refusal();
    }
    feed_.emplace(*query);
    return *feed_->NextQuery();
  }

  void Ask() {
    if (Over()) {
      return;
    }
    if (auto question = feed_->NextQuery()) {
      loop().Propose(*this, 0, std::move(*question));
    }
  }

  void Pump() override {
    if (CanWrite() && feed_->TakeChange()) {
      Write(latest_);
    }
  }

  std::optional<front::LeaderFeed> feed_;  // since the request was read
  v1::LeaderResponse latest_;
};

// Quota.Listen: says that something is new, and not what: that comes with the next renewal.
class OffersCall final : public FeedCall<v1::ListenRequest, v1::OfferWaits> {
 public:
  using FeedCall::FeedCall;

  // The answer whether the namespace exists.
  void OnReply(std::uint32_t /*cookie*/, engine::Reply& reply) override {
    if (const auto* error = std::get_if<Error>(&reply.answer)) {
      return End(*error);
    }
    if (!Over() && Subscribe({request().namespace_(), request().agent(), true}, 0)) {
      Write({});
    }
  }

  void OnWake() override { Pump(); }

 private:
  void AcceptNext() override { new OffersCall(loop(), accept()); }
  const char* Name() const override { return "Listen"; }
  engine::WatchHub& Hub(const std::string& /*name_space*/) const override {
    return loop().surroundings().quota.offers();
  }

  Result<api::EngineRequest> ReadRequest(v1::ListenRequest& request,
                                         const std::string& /*principal*/) override {
    return api::ReadListen(request);
  }

  void Pump() override {
    if (!CanWrite()) {
      return;
    }
    // The owner of such an event is the pool of the offer. A gap may hide any offer.
    const auto may_know = [this](const engine::WatchItem& item) {
      const auto* offer = std::get_if<engine::WatchedEvent>(&item);
      return offer == nullptr ||
             api::CheckResource(caller(), offer->event->owner, /*changes=*/false).ok();
    };
    const std::vector<engine::WatchItem> items = TakeItems(engine::WatchHub::kBufferMax + 1);
    if (std::any_of(items.begin(), items.end(), may_know)) {
      Write({});
    }
  }
};

class BackupCall final : public FeedCall<v1::BackupRequest, v1::BackupChunk> {
 public:
  using FeedCall::FeedCall;

  // The query only served to check the caller's rights.
  void OnReply(std::uint32_t /*cookie*/, engine::Reply& /*reply*/) override {
    if (Over()) {
      return;
    }
    auto download = loop().BeginBackup(caller().principal, loop().AddWakeable(*this));
    if (!download.ok()) {
      return End(download.error());
    }
    download_ = std::move(*download);
  }

  void OnWake() override { Pump(); }

 private:
  void AcceptNext() override { new BackupCall(loop(), accept()); }
  const char* Name() const override { return "Backup"; }
  api::Access RequiredAccess() const override { return api::Access::kAdmin; }

  Result<api::EngineRequest> ReadRequest(v1::BackupRequest& /*request*/,
                                         const std::string& /*principal*/) override {
    return api::EngineRequest(core::Query(core::GetCounts{}));
  }

  void Pump() override {
    if (const Status status = download_->status(); !status.ok()) {
      return End(status.error());
    }
    if (auto piece = CanWrite() ? download_->Take() : std::nullopt) {
      v1::BackupChunk chunk;
      chunk.set_file_bytes(piece->file_bytes);
      chunk.set_offset(piece->offset);
      chunk.set_data(piece->data);
      Write(chunk);
      if (piece->is_last()) {
        EndWith(grpc::Status::OK);
      }
    }
  }

  void End(const Error& error) override {
    FeedCall::End(error);
    if (writing()) {
      context().TryCancel();  // The write never ends if the client has stopped reading.
    }
  }

  std::unique_ptr<front::BackupDownload> download_;
};

}  // namespace

void ListenForWatches(front::Loop& loop, AcceptWatch accept) {
  new WatchCall(loop, std::make_shared<const AcceptWatch>(std::move(accept)));
}

void ListenForObservers(front::Loop& loop, AcceptObserver accept) {
  new ObserveCall(loop, std::make_shared<const AcceptObserver>(std::move(accept)));
}

void ListenForOfferListeners(front::Loop& loop, AcceptOfferListener accept) {
  new OffersCall(loop, std::make_shared<const AcceptOfferListener>(std::move(accept)));
}

void ListenForBackups(front::Loop& loop, AcceptBackup accept) {
  new BackupCall(loop, std::make_shared<const AcceptBackup>(std::move(accept)));
}

}  // namespace holdfast::grpc_front
