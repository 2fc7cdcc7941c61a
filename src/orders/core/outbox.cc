#include "orders/core/outbox.h"

#include <map>

#include "common/base/log.h"
#include "common/base/planted.h"
#include "orders/core/audit_log.h"
#include "orders/core/json.h"
#include "orders/core/open_index.h"

namespace holdfast::orders {
namespace {

constexpr std::size_t kOrdersAtOnce = 256;
// What waits for people is tried too, since they may have mended its cause.
constexpr Duration kAsideEvery = Seconds(60);
// An event that fails so often, while others are taken, is as good as refused.
constexpr int kStrikesMax = 20;
constexpr std::size_t kSuspectsMax = 100'000;

// Each order by itself, so that a slow one holds up no other.
class Relay {
 public:
  Relay(Shop& shop, Sink& sink, const std::vector<std::string>& lanes)
      : shop_(shop), sink_(sink), sweep_(shop, Table::kEvents, lanes) {}

  Task<> Run(Duration every);

 private:
  using UnderWay = std::map<std::string, std::int64_t>;  // orders, and up to which event
  struct Suspect {
    int strikes = 0;
    std::int64_t marked = 0;  // of all, at its last strike
    WallTime struck = {};
  };

  void Begin(const std::vector<std::string>& events);
  Task<> Attend(UnderWay::iterator order);
  Task<> SendOrder(const std::string& order, std::int64_t up_to);
  Task<Delivery> Send(const Record& record);
  bool StrikesOut(const std::string& event);
  Task<bool> Change(const Question& write);

  Shop& shop_;
  Sink& sink_;
  Sweep sweep_;
  UnderWay under_way_;
  Promise<> room_;
  std::size_t wake_at_ = 0;  // orders under way
  std::int64_t marked_ = 0;
  std::int64_t failed_ = 0;
  std::map<std::string, Suspect> suspects_;
  std::string trouble_;  // since the last look
  TaskGroup tasks_;
};

Task<> Relay::Run(Duration every) {
  for (bool more = true;;) {
    const Duration overdue = co_await AwaitLook(shop_, every, more);
    const std::size_t room = kOrdersAtOnce - under_way_.size();
    const std::int64_t marked = marked_;
    const std::int64_t failed = failed_;
    // Also those of a service whose clock is a little ahead.
    const Result<std::vector<std::string>> events =
        co_await sweep_.Next(shop_.Now() + Seconds(1) - overdue, room);
    const std::size_t before = under_way_.size();
    if (events.ok()) {
      Begin(*events);
    }
    // Orders that hang must not make the others wait for the next look.
    const std::size_t half = std::max<std::size_t>(1, (under_way_.size() - before) / 2);
    wake_at_ = std::max(kOrdersAtOnce / 2 + half, under_way_.size()) - half;
    const bool full = events.ok() && events->size() == room;
    room_ = Promise<>();
    if (under_way_.size() > kOrdersAtOnce / 2 ||
        (full && marked_ == marked && !under_way_.empty())) {
      shop_.world.After(every, [promise = room_] { promise.Keep(); });
      co_await room_.Wait();
    }
    more = full && marked_ - marked > failed_ - failed;  // a sink in trouble is not flooded
    if (!trouble_.empty()) {
      log::Warning("events are not delivered, and will be tried again why={}",
                   Quoted(std::exchange(trouble_, "")));
    }
  }
}

void Relay::Begin(const std::vector<std::string>& events) {
  UnderWay found;
  for (const std::string& id : events) {
    const auto [order, seq] = SplitKey(id);
    found[order] = std::max(found[order], std::min(seq, kSeqMax));
  }
  for (const auto& order : found) {
    if (const auto [place, is_new] = under_way_.insert(order); is_new) {
      tasks_.Add(Attend(place));
    }
  }
}

Task<> Relay::Attend(UnderWay::iterator order) {
  co_await SendOrder(order->first, order->second);
  under_way_.erase(order);
  if (under_way_.size() <= wake_at_) {
    room_.Keep();
  }
  co_return Done();
}

Task<> Relay::SendOrder(const std::string& order, std::int64_t up_to) {
  std::string obstacle;  // of an earlier event, which takes the later ones aside with it
  for (std::int64_t seq = 1; seq <= up_to; ++seq) {
    Errand errand(shop_);
    const Key key = EventKey(order, seq);
    const Result<Record> record = co_await errand.Read(Cause::kRelay, key);
    if (!record.ok()) {
      break;
    }
    const std::string& lane = TextOf(*record, kLane);
    if (lane.empty()) {
      obstacle = record->empty() ? "waits for " + key.id + ", which is missing" : obstacle;
      continue;
    }
    Delivery delivery{Delivery::Is::kRefused, obstacle};
    if (obstacle.empty()) {
      delivery = co_await Send(*record);
    }
    const bool taken = delivery.is == Delivery::Is::kAcknowledged;
    bool further = true;
    if (delivery.is == Delivery::Is::kFailed && lane != kAside &&
        (delivery.busy || !StrikesOut(key.id))) {
      ++failed_;
      further = false;
    } else if (taken || lane != kAside) {
      const Question write = taken ? MarkWrite(key) : LaneWrite(key, kAside, delivery.text);
      further = co_await Change(write);
      marked_ += taken && further ? 1 : 0;
      suspects_.erase(key.id);
    }
    if (!further && !Planted(Bug::kEventsOvertake)) {
      break;
    }
    obstacle = further && !taken ? "waits for " + key.id : "";
  }
  co_return Done();
}

bool Relay::StrikesOut(const std::string& event) {
  if (suspects_.size() >= kSuspectsMax) {
    suspects_.clear();
  }
  Suspect& suspect = suspects_[event];
  if (suspect.marked < marked_ && shop_.Now() - suspect.struck >= shop_.settings.look_every) {
    suspect = {suspect.strikes + 1, marked_, shop_.Now()};
  }
  return suspect.strikes >= kStrikesMax;
}

Task<Delivery> Relay::Send(const Record& record) {
  Result<Entry> entry = EntryOf(record);
  if (!entry.ok()) {
    co_return Delivery{Delivery::Is::kRefused, entry.error().message};
  }
  const Event event = EventOf(std::move(*entry), shop_.settings.region);
  if (Planted(Bug::kMarksBeforeDelivery)) {
    const Question mark = MarkWrite(EventKey(event.aggregateid, event.seq));
    co_await Change(mark);
  }
  Delivery delivery = co_await sink_.Deliver(event);
  ++shop_.meter.events[NameOf(delivery.is)];
  if (delivery.is == Delivery::Is::kAcknowledged) {
    shop_.meter.delivery.Record(std::max(shop_.Now() - event.payload.at, Duration(0)));
  } else if (delivery.is == Delivery::Is::kRefused && TextOf(record, kLane) != kAside) {
    log::Error("an event is refused event={} operation={} why={}", event.id,
               event.payload.operation, Quoted(delivery.text));
  } else {
    trouble_ = delivery.text;
  }
  co_return delivery;
}

Task<bool> Relay::Change(const Question& write) {
  Errand errand(shop_);
  const Heard heard = co_await errand.Send(Cause::kMark, write);
  co_return heard.done();
}

}  // namespace

Event EventOf(Entry entry, const std::string& region) {
  Event event{.id = EventKey(entry.aggregate(), entry.seq()).id,
              .aggregatetype = entry.order.has_value() ? "order" : "stock",
              .aggregateid = entry.aggregate(),
              .type = entry.kind,
              .seq = entry.seq(),
              .region = region};
  event.payload = std::move(entry);
  return event;
}

Task<> KeepRelaying(Shop& shop, Sink& sink) {
  const std::vector<std::string> aside(1, kAside);
  Relay of_refused(shop, sink, aside);
  Relay of_unsent(shop, sink, Lanes());
  const Task<> beside = of_refused.Run(kAsideEvery);
  co_return co_await of_unsent.Run(shop.settings.look_every);
}

Task<Result<std::int64_t>> Resend(Shop& shop, const std::string& order, const std::string& who,
                                  const std::string& why) {
  Errand errand(shop);
  Result<std::vector<Record>> records = co_await ReadEvents(errand, order);
  if (!records.ok() || records->empty()) {
    co_return records.ok()
        ? Error{ErrorCode::kNotFound, "there are no events of " + order, "id", {}}
        : records.error();
  }
  std::erase_if(*records, [](const Record& record) { return TextOf(record, kLane) != kAside; });
  if (!records->empty()) {
    const AuditRow row{.by = "operator " + who, .decision = "resend", .why = why};
    const Status announced = co_await WriteAudit(shop, order, row);
    if (!announced.ok()) {
      co_return announced.error();
    }
  }
  for (const Record& record : *records) {
    const Question write = LaneWrite({Table::kEvents, TextOf(record, kId)}, LaneOf(order), "");
    const Heard heard = co_await errand.Send(Cause::kMark, write);
    if (!heard.done() && heard.conclusion != Conclusion::kGuardFailed) {
      co_return heard.error();
    }
  }
  co_return std::ssize(*records);
}

Task<Result<std::vector<Record>>> ReadEvents(Errand& errand, const std::string& order) {
  // From the last to the first, so that none is missed that came before one that is found.
  std::vector<Record> records;
  for (std::int64_t seq = kSeqMax; seq > 0; --seq) {
    Result<Record> record = co_await errand.Read(Cause::kLookup, EventKey(order, seq));
    if (!record.ok()) {
      co_return record.error();
    }
    if (!record->empty()) {
      records.insert(records.begin(), std::move(*record));
    }
  }
  co_return records;
}

}  // namespace holdfast::orders
