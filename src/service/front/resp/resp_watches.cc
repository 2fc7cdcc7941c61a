// The watches of a connection, and the leaders that it observes.
#include "service/api/arguments.h"
#include "service/front/resp/resp_connection.h"

namespace holdfast::resp {

// HOLDFAST.WATCH and HOLDFAST.OBSERVE subscribe, HOLDFAST.UNWATCH ends either.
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
                                "watches need pushes: send HELLO 3 first"));
  } else if (watches_.size() >= kWatchesMax) {
    AnswerError(
        {ErrorCode::kOverloaded, "too many watches on this connection, the limit is 64", "", ""});
  } else {
    ProposeWatch(std::move(*watch), observe);
  }
  return true;
}

// First whether the namespace exists and may be used; the subscription follows.
void RespConnection::ProposeWatch(WatchCall&& watch, bool observe) {
  const engine::WatchFilter& filter = watch.filter;
  api::EngineRequest exists =
      observe ? core::Query(core::Leader{filter.name_space, filter.prefix})
              : core::Query(core::GetNamespace{filter.name_space, filter.prefix});
  if (const Status may = loop().Permit(*session_.caller, exists); !may.ok()) {
    return AnswerError(may.error());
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
    AskLeader(id, watch);
  }
  wake_();  // what it missed since AFTER is there already, and the hub wakes nobody for it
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
  for (auto& [id, watch] : watches_) {
    PumpWatch(id, watch);
  }
  loop().FlushLater(*this);
}

// A client that does not read keeps its events in the hub, whose buffer has a bound.
void RespConnection::PumpWatch(std::uint32_t id, Watching& watch) {
  constexpr std::size_t kTakenAtOnce = 64;
  if (dropped_ || writing_ || out_.size() >= kReadAheadBytes) {
    events_wait_ = true;
    return;
  }
  const auto items = watch.hub->Take(watch.id, kTakenAtOnce);
  if (watch.leader && engine::EndOf(items) == nullptr) {
    watch.leader->OnItems(items);
    AskLeader(id, watch);
  } else {
    RespWriter writer(out_, 3);
    for (const engine::WatchItem& item : items) {
      WriteWatchItem(id, item, writer);
    }
  }
  // A push cannot be an error: the client hears why when it watches anew.
  closing_ = closing_ || engine::EndOf(items) != nullptr;
  if (items.size() == kTakenAtOnce) {
    wake_();
  }
}

void RespConnection::AskLeader(std::uint32_t id, Watching& watch) {
  if (dropped_) {
    return;
  }
  if (auto question = watch.leader->NextQuery()) {
    loop().Propose(*this, id | kLeaderCookie, std::move(*question));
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
    return Drop();  // it would take the last leader for the present one: it observes anew
  }
  if (watch.leader->TakeChange()) {
    RespWriter writer(out_, 3);
    writer.Push(3);
    writer.Bulk("holdfast.leader");
    writer.Integer(id);
    WriteReply({}, reply, writer);
  }
  AskLeader(id, watch);
}

}  // namespace holdfast::resp
