// Watches and observers as server-sent events.
#include <charconv>
#include <utility>

#include <fmt/format.h>

#include "common/http/problem.h"
#include "holdfast/v1/elections.pb.h"
#include "holdfast/v1/locks.pb.h"
#include "service/api/fields.h"
#include "service/api/json/mapping.h"
#include "service/front/http/http_routes.h"
#include "service/front/leader_feed.h"

namespace holdfast::http {
namespace {

// Events are gathered up to this size before they are sent.
constexpr std::size_t kPieceBytes = std::size_t{64} * 1024;

template <typename Response>
void AppendEvent(std::string& text, const char* type, const Response& response, std::uint64_t id) {
  text += fmt::format("event: {}\ndata: {}\n", type, api::MessageToJson(response));
  // A client that comes back with an id gets what follows it.
  text += id != 0 ? fmt::format("id: {}\n\n", id) : "\n";
}

class Subscription {
 public:
  Subscription(front::Call& call, std::function<void()> wake)
      : call_(call), wake_(std::move(wake)) {}
  ~Subscription() {
    if (subscription_.id != 0) {
      hub_->Unsubscribe(subscription_.id);
    }
  }
  Subscription(const Subscription&) = delete;
  Subscription& operator=(const Subscription&) = delete;

  Status Begin(const engine::WatchFilter& filter, std::uint64_t after_index) {
    hub_ = &call_.WatchesOf(filter.name_space);
    subscription_ = hub_->Subscribe(filter, after_index, wake_);
    return subscription_.id != 0 ? Status() : subscription_.refusal;
  }
  bool begun() const { return subscription_.id != 0; }
  std::uint64_t started_at() const { return subscription_.started_at; }
  // Everything that there is: so the last item is also the last one of its log position.
  std::vector<engine::WatchItem> TakeAll() {
    std::vector<engine::WatchItem> items =
        hub_->Take(subscription_.id, engine::WatchHub::kBufferMax + 1);
    if (const Error* end = engine::EndOf(items); end != nullptr) {
      ended_ = *end;
    }
    return items;
  }
  const Status& ended() const { return ended_; }

 private:
  front::Call& call_;
  engine::WatchHub* hub_ = nullptr;  // since it has begun
  const std::function<void()> wake_;
  engine::WatchHub::Subscription subscription_;
  Status ended_;
};

std::uint64_t IndexOf(const engine::WatchItem& item) {
  return std::visit([](const auto& any) { return any.index; }, item);
}

class WatchFeed final : public HttpFeed {
 public:
  WatchFeed(front::Call& call, std::function<void()> wake) : subscription_(call, std::move(wake)) {}

  Result<api::EngineRequest> Read(const std::string& json, const std::string& last_event_id,
                                  const std::string& /*principal*/) override {
    v1::WatchRequest request;
    const Status parsed = api::JsonToMessage(json, request);
    if (!parsed.ok()) {
      return parsed.error();
    }
    auto start = api::ReadWatch(request);
    if (!start.ok()) {
      return start.error();
    }
    start_ = std::move(*start);
    if (!last_event_id.empty()) {
      const char* end = last_event_id.data() + last_event_id.size();
      if (std::from_chars(last_event_id.data(), end, start_.after_index).ptr != end) {
        return InvalidArgument("last-event-id", "the id of an event from this stream",
                               "Last-Event-ID is not an id that this service issued");
      }
    }
    return api::EngineRequest(
        core::Query(core::GetNamespace{start_.filter.name_space, start_.filter.prefix}));
  }

  // The answer whether the namespace exists.
  Status OnReply(engine::Reply& reply) override {
    if (const auto* error = std::get_if<Error>(&reply.answer)) {
      return *error;
    }
    const auto* view = std::get_if<core::View>(&reply.answer);
    const auto* found = view == nullptr ? nullptr : std::get_if<core::NamespaceView>(view);
    if (found == nullptr || found->result != core::NamespaceResult::kOk) {
      return api::NoNamespace(start_.filter.name_space);
    }
    return subscription_.Begin(start_.filter, start_.after_index);
  }

  void OnWake() override {}
  std::optional<api::EngineRequest> Ask() override { return std::nullopt; }
  Status GoesOn() const override { return subscription_.ended(); }

  std::string Take() override {
    std::string text;
    if (!subscription_.begun()) {
      return text;
    }
    if (!started_) {
      started_ = true;
      v1::WatchResponse response;
      response.set_started_at(subscription_.started_at());
      AppendEvent(text, "started", response, subscription_.started_at());
    }
    while (text.size() < kPieceBytes) {
      if (next_ == items_.size()) {
        items_ = subscription_.TakeAll();
        next_ = 0;
      }
      if (items_.empty()) {
        break;
      }
      const engine::WatchItem& item = items_[next_++];
      v1::WatchResponse response;
      api::WriteWatchItem(item, response);
      // One log position may hold several events, and an id says that all of it was seen.
      const bool last = next_ == items_.size() || IndexOf(items_[next_]) != IndexOf(item);
      AppendEvent(text, response.has_gap() ? "gap" : "change", response, last ? IndexOf(item) : 0);
    }
    return text;
  }

 private:
  Subscription subscription_;
  api::WatchStart start_;
  bool started_ = false;
  std::vector<engine::WatchItem> items_;  // taken from the hub
  std::size_t next_ = 0;                  // of items_, to be sent
};

class ObserveFeed final : public HttpFeed {
 public:
  ObserveFeed(front::Call& call, std::function<void()> wake)
      : subscription_(call, std::move(wake)) {}

  // The current leader always comes first, so a client that comes back needs no position.
  Result<api::EngineRequest> Read(const std::string& json, const std::string& /*last_event_id*/,
                                  const std::string& principal) override {
    const Status parsed = api::JsonToMessage(json, request_);
    if (!parsed.ok()) {
      return parsed.error();
    }
    auto query = api::kLeader.read(request_, principal);
    if (!query.ok()) {
      return query;
    }
    const Status begun = subscription_.Begin({request_.namespace_(), request_.resource(), true}, 0);
    if (!begun.ok()) {
      return begun.error();
    }
    feed_.emplace(*query);
    return *feed_->NextQuery();
  }

  Status OnReply(engine::Reply& reply) override {
    feed_->OnReply(reply);
    latest_.Clear();
    return api::kLeader.write(request_, reply, latest_);
  }

  void OnWake() override { feed_->OnItems(subscription_.TakeAll()); }
  std::optional<api::EngineRequest> Ask() override { return feed_->NextQuery(); }
  Status GoesOn() const override { return subscription_.ended(); }

  std::string Take() override {
    std::string text;
    if (feed_->TakeChange()) {
      AppendEvent(text, "leader", latest_, latest_.index());
    }
    return text;
  }

 private:
  Subscription subscription_;
  v1::LeaderRequest request_;
  std::optional<front::LeaderFeed> feed_;  // since the request was read
  v1::LeaderResponse latest_;
};

}  // namespace

std::string HttpFeed::LastEvent(const Error& error) const {
  return "event: problem\ndata: " + ProblemJson(ProblemFromError(error)) + "\n\n";
}

std::unique_ptr<HttpFeed> MakeWatchFeed(front::Call& call, std::function<void()> wake) {
  return std::make_unique<WatchFeed>(call, std::move(wake));
}

std::unique_ptr<HttpFeed> MakeObserveFeed(front::Call& call, std::function<void()> wake) {
  return std::make_unique<ObserveFeed>(call, std::move(wake));
}

}  // namespace holdfast::http
