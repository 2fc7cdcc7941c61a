#include "orders/outbox.h"

#include <map>

#include "base/log.h"
#include "base/planted.h"
#include "orders/audit.h"
#include "orders/json.h"
#include "orders/sweep.h"

namespace holdfast::orders {
namespace {

constexpr std::size_t kOrdersAtOnceMax = 256;
constexpr std::size_t kOrdersAtOnceMin = 16;

class Relay {
 public:
  Relay(Shop& shop, Sink& sink) : shop_(shop), sink_(sink), sweep_(shop, Table::kEvents, Lanes()) {}

  // True: there may be more to do at once.
  Task<bool> Pass();

 private:
  // True: one got further.
  Task<bool> SendOrder(const std::string& order, std::int64_t up_to);
  Task<Delivery> Send(const Record& record);
  Task<bool> Change(const Question& write);

  Shop& shop_;
  Sink& sink_;
  Sweep sweep_;
  // Grows while the sink takes events, so that one that is down is not flooded.
  std::size_t at_once_ = kOrdersAtOnceMin;
  std::string trouble_;  // of this pass
};

Task<bool> Relay::Pass() {
  // Also those of a service whose clock is a little ahead.
  const Result<std::vector<std::string>> ids =
      co_await sweep_.Next(shop_.Now() + Seconds(1), at_once_);
  if (!ids.ok()) {
    co_return false;
  }
  std::map<std::string, std::int64_t> orders;
  for (const std::string& id : *ids) {
    const auto event = SplitKey(id);
    orders[event.first] = std::max(orders[event.first], std::min(event.second, kSeqMax));
  }
  std::vector<Task<bool>> sends;
  for (const auto& order : orders) {
    sends.push_back(SendOrder(order.first, order.second));
  }
  const std::vector<bool> sent = co_await All(sends);
  if (!trouble_.empty()) {
    log::Warning("events are not delivered, and will be tried again why={}",
                 Quoted(std::exchange(trouble_, "")));
  }
  const bool any = std::find(sent.begin(), sent.end(), true) != sent.end();
  const bool full = ids->size() == at_once_;
  at_once_ = any ? std::min(2 * at_once_, kOrdersAtOnceMax) : kOrdersAtOnceMin;
  co_return (any && full);
}

Task<bool> Relay::SendOrder(const std::string& order, std::int64_t up_to) {
  Errand errand(shop_);
  const Result<std::vector<Record>> records =
      co_await ReadEvents(errand, Cause::kRelay, order, up_to);
  if (!records.ok()) {
    co_return false;
  }
  bool further = false;
  std::string refusal;
  for (const Record& record : *records) {
    const Key key{Table::kEvents, TextOf(record, kId)};
    const std::string& lane = TextOf(record, kLane);
    if (lane.empty()) {
      continue;
    }
    // One that was refused is tried again when a later one comes, and takes that aside with it.
    Delivery delivery{Delivery::Is::kRefused, refusal};
    if (refusal.empty()) {
      delivery = co_await Send(record);
    }
    if (delivery.is == Delivery::Is::kFailed) {
      if (Planted(Bug::kEventsOvertake)) {
        continue;
      }
      break;
    }
    const bool refused = delivery.is == Delivery::Is::kRefused;
    const Question write = refused ? LaneWrite(key, kAside, delivery.text) : MarkWrite(key);
    const bool changed = co_await Change(write);
    if (!changed) {
      break;
    }
    further = true;
    refusal = refused ? "waits for " + key.id : "";
  }
  co_return further;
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
  } else if (delivery.is == Delivery::Is::kRefused) {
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
  Relay relay(shop, sink);
  for (;;) {
    bool more = false;
    if (shop.Leads()) {
      more = co_await relay.Pass();
    }
    const Duration pause = more ? Duration(0) : shop.settings.look_every;
    co_await shop.world.Pause(pause);
  }
}

Task<Result<std::int64_t>> Resend(Shop& shop, const std::string& order, const std::string& who,
                                  const std::string& why) {
  Errand errand(shop);
  Result<std::vector<Record>> records = co_await ReadEvents(errand, Cause::kLookup, order);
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

Task<Result<std::vector<Record>>> ReadEvents(Errand& errand, Cause cause, const std::string& order,
                                             std::int64_t up_to) {
  // One after the other: reads that overtake each other could find a later event and miss the one
  // before it.
  std::vector<Record> records;
  for (std::int64_t seq = 1; seq <= up_to; ++seq) {
    Result<Record> record = co_await errand.Read(cause, EventKey(order, seq));
    if (!record.ok()) {
      co_return record.error();
    }
    if (record->empty()) {
      break;
    }
    records.push_back(std::move(*record));
  }
  co_return records;
}

}  // namespace holdfast::orders
