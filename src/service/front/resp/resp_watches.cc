// The methods of RespConnection that serve watches and leader observation as RESP3 pushes.
#include "common/base/errors.h"
#include "service/api/arguments.h"
#include "service/front/resp/resp_connection.h"

namespace holdfast::resp {

// HOLDFAST.WATCH and HOLDFAST.OBSERVE subscribe, and HOLDFAST.UNWATCH ends either. Returns false
// for any other command.
bool RespConnection::ExecuteWatch(const std::vector<std::string_view>& arguments) {
  const bool observe = api::EqualsIgnoringCase(arguments.front(), "HOLDFAST.OBSERVE");
  if (api::EqualsIgnoringCase(arguments.front(), "HOLDFAST.UNWATCH")) {
    Unwatch(arguments);
    return true;
  }
  if (!observe && !api::EqualsIgnoringCase(arguments.front(), "HOLDFAST.WATCH")) {
    return false;
  }
  std::vector<std::string_view> rest(arguments.begin() + 1, arguments.end());
  if (observe) {
    rest.insert(rest.begin(), "EXACT");
  }
  auto watch = ReadWatchCall(rest);
  if (!watch.ok()) {
    AnswerError(watch.error());
  } else if (session_.version != 3) {
    AnswerError(InvalidArgument("version", "version 3 of the protocol",
                                "watches need RESP3 push messages: send HELLO 3 first"));
  } else if (watches_.size() >= kWatchesMax) {
    AnswerError(OverloadedError("too many watches on this connection, the limit is 64"));
  } else {
    ProposeWatch(std::move(*watch), observe);
  }
  return true;
}

// First checks that the namespace exists and may be used. Subscribe handles the reply.
void RespConnection::ProposeWatch(WatchCall&& watch, bool observe) {
  const engine::WatchFilter& filter = watch.filter;
  api::EngineRequest exists =
      observe ? core::Query(core::Leader{filter.name_space, filter.prefix})
              : core::Query(core::GetNamespace{filter.name_space, filter.prefix});
  if (const Status permitted = loop().Permit(*session_.caller, exists); !permitted.ok()) {
    return AnswerError(permitted.error());
  }
  Slot& slot = NewSlot();
  slot.watch = std::make_unique<WatchCall>(std::move(watch));
  slot.observe = observe;
  slot.tag = loop().Propose(*this, CookieOfLast(), std::move(exists));
}

void RespConnection::Subscribe(Slot& slot, engine::Reply& reply, RespWriter& writer) {
  if (const auto* error = std::get_if<Error>(&reply.answer)) {
    return WriteError(*error, writer);
  }
  const auto* view = std::get_if<core::View>(&reply.answer);
  const auto* found = view == nullptr ? nullptr : std::get_if<core::NamespaceView>(view);
  const bool exists = found != nullptr ? found->result == core::NamespaceResult::kOk
                                       : std::get_if<core::LeaderView>(view) != nullptr;
  if (!exists) {
    return WriteError({ErrorCode::kNotFound, "there is no such namespace", "namespace", ""},
                      writer);
  }
  engine::WatchHub& hub = WatchesOf(slot.watch->filter.name_space);
  const auto subscription = hub.Subscribe(slot.watch->filter, slot.watch->after_index, wake_);
  if (subscription.id == 0) {
    return WriteError(subscription.refusal, writer);
  }
  ++loop().watches();
  const std::uint32_t id = next_watch_++ & kCookieMask;
  Watching& watch = watches_[id];
  watch.hub = &hub;
  watch.id = subscription.id;
  RespMap(writer)
      .Add("watch", id)
      .Add("started_at", static_cast<std::int64_t>(subscription.started_at))
      .WriteTo(writer);
  if (slot.observe) {
    const engine::WatchFilter& filter = slot.watch->filter;
    watch.leader.emplace(core::Query(core::Leader{filter.name_space, filter.prefix}));
    QueryLeader(id, watch);
  }
  // The events since AFTER are already buffered, and the hub sends no wake-up for them.
  wake_();
}

void RespConnection::Unwatch(const std::vector<std::string_view>& arguments) {
  const std::vector<std::string_view> rest(arguments.begin() + 1, arguments.end());
  api::ArgumentReader reader(rest);
  const std::uint64_t id = reader.Number("watch");
  reader.ExpectEnd();
  if (!reader.status().ok()) {
    return AnswerError(reader.status().error());
  }
  const auto found =
      watches_.find(static_cast<std::uint32_t>(std::min<std::uint64_t>(id, UINT32_MAX)));
  if (found == watches_.end()) {
    return AnswerError(
        {ErrorCode::kNotFound, "there is no such watch on this connection", "watch", ""});
  }
  Unsubscribe(found->second);
  watches_.erase(found);
  Answer([](RespWriter& writer) { writer.Simple("OK"); });
}

void RespConnection::OnWake() {
  stream_.Resume();  // A take may have been waiting for this turn.
  TakeExtensionReplies();
  if (session_.caller != nullptr) {  // After a revocation, the connection may still be closing.
    for (auto& [id, watch] : watches_) {
      PumpWatch(id, watch);
    }
    PumpChannels();
  }
  loop().FlushLater(*this);
}

// The events of a client that does not read stay in the hub, whose buffer is bounded.
void RespConnection::PumpWatch(std::uint32_t id, Watching& watch) {
  constexpr std::size_t kEventsPerBatch = 64;
  if (stream_.is_closed() || stream_.is_writing() || stream_.output().size() >= kEventBytesMax) {
    events_wait_ = true;
    return;
  }
  const auto items = watch.hub->Take(watch.id, kEventsPerBatch);
  if (watch.leader && engine::EndOf(items) == nullptr) {
    watch.leader->OnItems(items);
    QueryLeader(id, watch);
  } else {
    RespWriter writer(stream_.output(), 3);
    for (const engine::WatchItem& item : items) {
      WriteWatchItem(id, item, writer);
    }
  }
  // A push cannot carry an error, so the connection is closed. The client learns the reason when it
  // watches again.
  if (engine::EndOf(items) != nullptr) {
    stream_.CloseAfterReplies();
  }
  if (items.size() == kEventsPerBatch) {
    wake_();
  }
}

void RespConnection::QueryLeader(std::uint32_t id, Watching& watch) {
  if (stream_.is_closed()) {
    return;
  }
  if (auto query = watch.leader->NextQuery()) {
    loop().Propose(*this, id | kLeaderCookie, std::move(*query));
  }
}

void RespConnection::PushLeader(std::uint32_t id, engine::Reply& reply) {
  const auto found = watches_.find(id);
  if (found == watches_.end()) {
    return;
  }
  Watching& watch = found->second;
  watch.leader->OnReply(reply);
  if (std::holds_alternative<Error>(reply.answer)) {
    // Otherwise the client would keep a stale leader. It observes again after reconnecting.
    return stream_.Close();
  }
  if (watch.leader->TakeChange()) {
    RespWriter writer(stream_.output(), 3);
    writer.Push(3);
    writer.Bulk("holdfast.leader");
    writer.Integer(id);
    WriteReply({}, reply, writer);
  }
  QueryLeader(id, watch);
}

}  // namespace holdfast::resp
