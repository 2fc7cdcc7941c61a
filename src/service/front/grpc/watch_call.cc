#include "service/front/grpc/watch_call.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "holdfast/v1/admin.pb.h"
#include "holdfast/v1/elections.pb.h"
#include "holdfast/v1/locks.pb.h"
#include "holdfast/v1/quota.pb.h"
#include "service/api/fields.h"
#include "service/api/quota.h"
#include "service/front/backup_sender.h"
#include "service/front/leader_feed.h"
#include "service/quota/coordinator_thread.h"

namespace holdfast::grpc_front {
namespace {

constexpr std::size_t kTakenAtOnce = 64;

// What each kind of server stream does: subscribe, write while the client reads, end.
template <typename Request>
class FeedCall : public GrpcCall {
 public:
  using GrpcCall::GrpcCall;

 protected:
  ~FeedCall() override { Unsubscribe(); }

  // Returns the name of the method, for the audit log.
  virtual const char* Name() const = 0;
  // The call has arrived: reads the request. What it returns goes to the engine if the caller may
  // use its namespace.
  virtual Result<api::EngineRequest> MakeQuery(Request& request, const std::string& principal) = 0;
  // A message was sent, or the engine or the hub has something: writes the next message if there is
  // one.
  virtual void Pump() = 0;
  virtual api::Access RequiredAccess() const { return api::Access::kUser; }
  // What feeds it.
  virtual engine::WatchHub& Hub(const std::string& name_space) const {
    return WatchesOf(name_space);
  }

  Request& request() { return request_; }
  bool Over() const { return is_finished() || loop().closed(); }

  bool Subscribe(const engine::WatchFilter& filter, std::uint64_t after_index) {
    hub_ = &Hub(filter.name_space);
    subscription_ = hub_->Subscribe(filter, after_index, loop().AddWakeable(*this));
    if (subscription_.id == 0) {
      Interrupt(subscription_.refusal);
    }
    return subscription_.id != 0;
  }
  const Error& refusal() const { return subscription_.refusal; }
  std::uint64_t started_at() const { return subscription_.started_at; }
  std::vector<engine::WatchItem> TakeItems(std::size_t max) {
    return hub_->Take(subscription_.id, max);
  }

  void Interrupt(const Error& error) override {
    GrpcCall::Interrupt(error);
    Unsubscribe();
  }

 private:
  void OnInput() final {
    if (!AuthenticateAndRead(Name(), request_) || !Check(BeginWaiting())) {
      return;
    }
    CountIn(loop().watches(traffic()));
    auto query = MakeQuery(request_, caller().principal);
    if (!query.ok()) {
      return Interrupt(query.error());
    }
    if (Permit(RequiredAccess(), Name(), *query)) {
      loop().Propose(*this, 0, std::move(*query));
    }
  }

  void OnPieceSent() final { Pump(); }
  void OnDone() final { Unsubscribe(); }

  void Unsubscribe() {
    if (subscription_.id != 0) {
      hub_->Unsubscribe(std::exchange(subscription_.id, 0));
    }
  }

  Request request_;
  engine::WatchHub* hub_ = nullptr;  // since there is a subscription
  engine::WatchHub::Subscription subscription_;
};

class WatchCall final : public FeedCall<v1::WatchRequest> {
 public:
  using FeedCall::FeedCall;

  // The answer whether the namespace exists.
  void OnReply(std::uint32_t /*cookie*/, engine::Reply& reply) override {
    if (const auto* error = std::get_if<Error>(&reply.answer)) {
      return Interrupt(*error);
    }
    const auto* view = std::get_if<core::View>(&reply.answer);
    const auto* found = view == nullptr ? nullptr : std::get_if<core::NamespaceView>(view);
    if (found == nullptr || found->result != core::NamespaceResult::kOk) {
      return Interrupt(api::NoNamespace(start_.filter.name_space));
    }
    if (!Over() && Subscribe(start_.filter, start_.after_index)) {
      v1::WatchResponse response;
      response.set_started_at(started_at());
      Write(response);
      Pump();  // A watch that resumes has events already.
    }
  }

  void OnWake() override { Pump(); }

 private:
  const char* Name() const override { return "Watch"; }

  Result<api::EngineRequest> MakeQuery(v1::WatchRequest& request,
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
    while (CanWrite()) {
      const std::vector<engine::WatchItem> items = TakeItems(kTakenAtOnce);
      if (items.empty()) {
        return;
      }
      for (const engine::WatchItem& item : items) {
        v1::WatchResponse response;
        api::WriteWatchItem(item, response);
        Write(response);
      }
      if (const Error* end = engine::EndOf(items); end != nullptr) {
        Interrupt(*end);
      }
    }
  }

  api::WatchStart start_;
};

class ObserveCall final : public FeedCall<v1::LeaderRequest> {
 public:
  using FeedCall::FeedCall;

  void OnReply(std::uint32_t /*cookie*/, engine::Reply& reply) override {
    feed_->OnReply(reply);
    latest_.Clear();
    const Status status = api::kLeader.write(request(), reply, latest_);
    if (!status.ok()) {
      return Interrupt(status.error());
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
      return Interrupt(*end);
    }
    feed_->OnItems(items);
    Ask();
  }

 private:
  const char* Name() const override { return "Observe"; }

  Result<api::EngineRequest> MakeQuery(v1::LeaderRequest& request,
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
class OffersCall final : public FeedCall<v1::ListenRequest> {
 public:
  using FeedCall::FeedCall;

  // The answer whether the namespace exists.
  void OnReply(std::uint32_t /*cookie*/, engine::Reply& reply) override {
    if (const auto* error = std::get_if<Error>(&reply.answer)) {
      return Interrupt(*error);
    }
    if (!Over() && Subscribe({request().namespace_(), request().agent(), true}, 0)) {
      Write(v1::OfferWaits());
    }
  }

  void OnWake() override { Pump(); }

 private:
  const char* Name() const override { return "Listen"; }
  engine::WatchHub& Hub(const std::string& /*name_space*/) const override {
    return loop().surroundings().quota.offers();
  }

  Result<api::EngineRequest> MakeQuery(v1::ListenRequest& request,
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
      Write(v1::OfferWaits());
    }
  }
};

class BackupCall final : public FeedCall<v1::BackupRequest> {
 public:
  using FeedCall::FeedCall;

  // The query only served to check the caller's rights.
  void OnReply(std::uint32_t /*cookie*/, engine::Reply& /*reply*/) override {
    if (Over()) {
      return;
    }
    auto download = loop().BeginBackup(caller().principal, loop().AddWakeable(*this));
    if (!download.ok()) {
      return Interrupt(download.error());
    }
    download_ = std::move(*download);
  }

  void OnWake() override { Pump(); }

 private:
  const char* Name() const override { return "Backup"; }
  api::Access RequiredAccess() const override { return api::Access::kAdmin; }

  Result<api::EngineRequest> MakeQuery(v1::BackupRequest& /*request*/,
                                       const std::string& /*principal*/) override {
    return api::EngineRequest(core::Query(core::GetCounts{}));
  }

  void Pump() override {
    if (const Status status = download_->status(); !status.ok()) {
      return Interrupt(status.error());
    }
    while (auto piece = CanWrite() ? download_->Take() : std::nullopt) {
      v1::BackupChunk chunk;
      chunk.set_file_bytes(piece->file_bytes);
      chunk.set_offset(piece->offset);
      chunk.set_data(piece->data);
      Write(chunk);
      if (piece->is_last()) {
        Finish({});
      }
    }
  }

  // A client that has stopped reading must not keep the download.
  void Interrupt(const Error& error) override { Abort(RpcStatusOf(error)); }

  std::unique_ptr<front::BackupDownload> download_;
};

}  // namespace

void StartWatchCall(front::Loop& loop, StreamPtr stream) {
  new WatchCall(loop, std::move(stream));
}

void StartObserveCall(front::Loop& loop, StreamPtr stream) {
  new ObserveCall(loop, std::move(stream));
}

void StartOffersCall(front::Loop& loop, StreamPtr stream) {
  new OffersCall(loop, std::move(stream));
}

void StartBackupCall(front::Loop& loop, StreamPtr stream) {
  new BackupCall(loop, std::move(stream));
}

}  // namespace holdfast::grpc_front
