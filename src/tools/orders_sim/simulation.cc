#include "tools/orders_sim/simulation.h"

#include <deque>

#include <fmt/core.h>

#include "common/base/id.h"
#include "dynamodb/values/codec.h"
#include "orders/core/consistency.h"
#include "orders/core/mirror.h"
#include "orders/core/reconciler.h"
#include "orders/store/faulty_store.h"
#include "tools/orders_sim/invariant_checker.h"

namespace holdfast::orders {
namespace {

constexpr Duration kStorm = Seconds(60);
constexpr Duration kCalmMax = Seconds(1800);

// What is on its way arrives whatever becomes of its sender. Indexes are sometimes behind.
class Network final : public Store {
 public:
  Network(VirtualWorld& world, Store& far) : world_(world), far_(far) {}

  Task<Answer> Ask(const Question& question) override {
    const Promise<Answer> answer;
    under_way_.Add(Carry(std::make_shared<Trip>(Trip{question, answer})));
    return answer.Wait();
  }
  void SetLatency(Duration most) { latency_ = most; }

 private:
  struct Trip {
    Question question;
    Promise<Answer> answer;
  };

  Task<> Carry(std::shared_ptr<Trip> trip) {
    const int slower = world_.OneIn(10) ? 10 : 1;
    co_await world_.Pause(world_.DrawUpTo(slower * latency_));
    Answer answer = co_await far_.Ask(trip->question);
    const auto* select = std::get_if<Select>(&trip->question);
    if (select != nullptr && select->index == Index::kOpen && world_.OneIn(4)) {
      std::swap(answer.records, old_pages_[std::pair(select->table, select->partition)]);
    }
    co_await world_.Pause(world_.DrawUpTo(latency_));
    trip->answer.Keep(std::move(answer));
    co_return Done();
  }

  VirtualWorld& world_;
  Store& far_;
  Duration latency_ = Millis(5);
  std::map<std::pair<Table, std::string>, std::vector<Record>> old_pages_;
  TaskGroup under_way_;
};

struct Region {
  Region(VirtualWorld& world, bool over_the_wire)
      : site(world, over_the_wire), faulty(site, world, {}), network(world, faulty) {}
  Site site;
  FaultyStore faulty;
  Network network;
};

struct Service {
  explicit Service(World& world) : clock(world) {}
  SkewedWorld clock;
  std::unique_ptr<Shop> shop;
};

// The election is as bad as can be: anybody may lead at any time, and no lock excludes.
class Life final : public Sink, public Peers {
 public:
  explicit Life(std::uint64_t seed);
  Lived Run();

  Task<Delivery> Deliver(const Event& event) override;
  bool Leads() override { return world_.OneIn(services_.size()); }
  Task<std::shared_ptr<void>> Lock(const std::string& /*item*/) override {
    co_await world_.Pause(world_.DrawUpTo(Millis(20)));
    co_return nullptr;
  }

 private:
  Shop& AnyShop() { return *services_[world_.Draw() % services_.size()].shop; }
  std::string AnyItem() { return fmt::format("item/{}", world_.Between(1, items_)); }
  Faults DrawFaults();
  Request DrawRequest();
  void Restart(Service& service);
  Task<> Call(Duration begin);
  Task<> Serve(Shop& shop, const Wish& wish, std::shared_ptr<Promise<bool>> ended);
  Task<> Meddle(Shop& shop, Key open);
  Task<> Audit(Shop& shop);
  Task<> Arrive(std::shared_ptr<Event> event, std::shared_ptr<Promise<bool>> applied);
  void Storm();
  void Calm();
  void Restore();

  VirtualWorld world_;
  Region home_{world_, !world_.OneIn(3)};
  Region abroad_{world_, world_.OneIn(2)};
  Judge judge_{home_.site};
  Settings settings_;
  const std::int64_t items_ = world_.Between(1, 3);
  const std::int64_t quantity_max_ = world_.OneIn(2) ? 1 : 4;
  bool stormy_ = true;
  std::deque<Wish> wishes_;
  std::vector<Order> orders_;  // as callers have heard of them
  Lived lived_;
  Shop mirror_{{.role = Role::kMirror}, abroad_.network, world_};
  std::deque<Service> services_;
  TaskGroup callers_;
};

Life::Life(std::uint64_t seed) : world_(seed) {
  home_.site.Watch([this](const std::vector<Key>& keys) { judge_.Changed(keys); });
  settings_.patience = world_.OneIn(2) ? Seconds(8) : Seconds(1);
  settings_.give_up_after = Seconds(world_.Between(12, 60));
  settings_.look_every = Seconds(5);
  settings_.shards = world_.Between(1, 4);
  settings_.changes_max = world_.OneIn(2) ? 3 : kChangesMax;
  if (world_.OneIn(3)) {
    settings_.queued_items = {"item/1", "item/2"};
  }
  for (std::int64_t count = world_.Between(1, 3); count > 0; --count) {
    Restart(services_.emplace_back(world_));
  }
}

void Life::Restart(Service& service) {
  if (service.shop != nullptr) {
    const Meter& meter = service.shop->meter;
    lived_.counts["replays by token"] += meter.token_replays;
    lived_.counts["replays by guard"] += meter.guard_replays;
    lived_.counts["replays by record"] += meter.record_replays;
    for (const auto& [decision, count] : meter.decisions) {
      lived_.counts["decided " + decision] += count;
    }
    judge_.Expect(meter.token_mismatches == 0, "a token has the same bytes", "a mismatch");
  }
  service.shop = std::make_unique<Shop>(settings_, home_.network, service.clock, this);
  service.shop->tasks.Add(KeepReconciling(*service.shop));
  service.shop->tasks.Add(KeepRelaying(*service.shop, *this));
}

Faults Life::DrawFaults() {
  Faults faults{.late_by = Seconds(world_.OneIn(2) ? 1 : 40)};
  for (double* chance : {&faults.drop, &faults.drop_after, &faults.late, &faults.twice,
                         &faults.conflict, &faults.throttle, &faults.in_progress}) {
    *chance = world_.OneIn(2)
                  ? 0
                  : static_cast<double>(world_.Between(1, world_.OneIn(8) ? 100 : 20)) / 100;
  }
  faults.reject = world_.OneIn(10) ? 0.1 : 0;
  return faults;
}

Request Life::DrawRequest() {
  const std::int64_t what = world_.Between(0, 9);
  if (what < 3 && !orders_.empty()) {
    const Order& order =
        orders_[orders_.size() - 1 - world_.Draw() % std::min<std::size_t>(orders_.size(), 4)];
    const Kind of_held = world_.OneIn(3) ? Kind::kRelease : Kind::kConfirm;
    return {.kind = order.state == OrderState::kSold ? Kind::kCancel : of_held, .order = order.id};
  }
  if (what < 5) {
    return {.kind = Kind::kReceive,
            .item = AnyItem(),
            .quantity = world_.Between(1, 3 * quantity_max_ - 1),
            .shards = world_.OneIn(8) ? world_.Between(4, 6) : 0};
  }
  if (what == 5 && world_.OneIn(2)) {
    return {.kind = Kind::kAdjust, .item = AnyItem(), .quantity = world_.OneIn(2) ? 1 : -2};
  }
  Request request{.kind = world_.OneIn(2) ? Kind::kBuy : Kind::kReserve,
                  .customer = "c",
                  .currency = "EUR",
                  .hold_seconds = world_.Between(1, 20)};
  for (std::int64_t lines = world_.Between(1, std::min<std::int64_t>(quantity_max_, 3)); lines > 0;
       --lines) {
    request.lines.push_back({AnyItem(), world_.Between(1, quantity_max_), world_.Between(99, 100)});
  }
  return request;
}

// Asks again with its key, of any service, also while the first still works; or walks away.
Task<> Life::Call(Duration begin) {
  co_await world_.Pause(begin);
  Wish& wish = wishes_.emplace_back();
  wish.principal = "shop";
  wish.request = DrawRequest();
  wish.key = wish.request.note = fmt::format("wish {}", wishes_.size());
  for (std::int64_t tries = world_.Between(1, 5); tries > 0; --tries) {
    const auto ended = std::make_shared<Promise<bool>>();
    world_.After(world_.DrawUpTo(Seconds(12)), [ended] { ended->Keep(false); });
    Shop& shop = AnyShop();
    shop.tasks.Add(Serve(shop, wish, ended));
    const bool heard = co_await ended->Wait();
    tries = heard && !world_.OneIn(5) ? 0 : tries;
    co_await world_.Pause(world_.DrawUpTo(Seconds(6)));
  }
  co_return Done();
}

Task<> Life::Serve(Shop& shop, const Wish& wish, std::shared_ptr<Promise<bool>> ended) {
  const Outcome outcome = co_await Submit(shop, wish);
  judge_.Told(wish, outcome);
  const Result<Entry> entry = FromJson<Entry>(outcome.operation.entry);
  if (entry.ok() && entry->order.has_value() && entry->order->state != OrderState::kBack) {
    orders_.push_back(*entry->order);
  }
  ended->Keep(outcome.is == Outcome::Is::kEnded);
  co_return Done();
}

Task<> Life::Meddle(Shop& shop, Key open) {
  const Decision decision{world_.OneIn(2) ? Action::kFail : Action::kGoOn, std::move(open.id),
                          "a whim"};
  if (open.table == Table::kOperations) {
    const Result<Operation> resolved = co_await Resolve(shop, decision, "sim");
    if (resolved.ok()) {
      judge_.Told({}, {Outcome::Is::kOpen, *resolved});
    }
  } else if (open.table == Table::kEvents) {
    const std::string order = SplitKey(decision.id).first;
    const Result<std::int64_t> resent = co_await Resend(shop, order, "sim", decision.why);
    lived_.counts["events resent"] += resent.ok() ? *resent : 0;
  }
  co_return Done();
}

Task<> Life::Audit(Shop& shop) {
  const Result<Books> books = co_await CheckBooks(shop);
  judge_.Expect(books.ok() ? books->balanced : stormy_, "the books balance",
                books.ok() ? ToJson(*books) : books.error().message);
  co_return Done();
}

Task<Delivery> Life::Deliver(const Event& event) {
  judge_.Sent(event);
  if (stormy_ && world_.OneIn(5)) {
    co_return Delivery{world_.OneIn(6) ? Delivery::Is::kRefused : Delivery::Is::kFailed, "a whim"};
  }
  const auto applied = std::make_shared<Promise<bool>>();
  world_.After(Seconds(3), [applied] { applied->Keep(false); });
  mirror_.tasks.Add(Arrive(std::make_shared<Event>(*FromJson<Event>(ToJson(event))), applied));
  const bool acknowledged = co_await applied->Wait();
  if (acknowledged) {
    judge_.Acknowledged(event);
  }
  co_return Delivery{acknowledged ? Delivery::Is::kAcknowledged : Delivery::Is::kFailed, "silence"};
}

Task<> Life::Arrive(std::shared_ptr<Event> event, std::shared_ptr<Promise<bool>> applied) {
  const Duration way = stormy_ && world_.OneIn(10) ? Seconds(30) : Millis(150);
  co_await world_.Pause(world_.DrawUpTo(way));
  const Result<Applied> result = co_await ApplyEvent(mirror_, *event);
  applied->Keep(result.ok() && *result != Applied::kTooEarly);
  co_return Done();
}

void Life::Storm() {
  const Duration rush = world_.OneIn(2) ? kStorm : kStorm / 6;
  for (std::int64_t callers = world_.Between(20, 70); callers > 0; --callers) {
    callers_.Add(Call(world_.DrawUpTo(rush)));
  }
  for (const BootTime end = world_.Ticks() + kStorm; world_.Ticks() < end;) {
    world_.Pass(world_.DrawUpTo(Seconds(3)));
    Service& service = services_[world_.Draw() % services_.size()];
    Region& region = world_.OneIn(4) ? abroad_ : home_;
    const std::vector<Key> open = judge_.StillOpen();
    const std::int64_t what = world_.Between(0, 9);
    if (what < 4) {
      region.faulty.Set(DrawFaults());
      region.network.SetLatency(Millis(world_.OneIn(2) ? 10 : 150));
    } else if (what == 4) {
      ++lived_.counts["crashes"];
      Restart(service);
    } else if (what == 5) {
      service.clock.Jump(world_.Now() - service.clock.Now() + Seconds(world_.Between(-20, 20)));
    } else if (what == 6) {
      region.site.ForgetTokens();
    } else if (what == 7 && world_.OneIn(4)) {
      service.shop->tasks.Add(Audit(*service.shop));
    } else if (!open.empty()) {
      service.shop->tasks.Add(Meddle(*service.shop, open[world_.Draw() % open.size()]));
    }
  }
}

void Life::Calm() {
  for (Region* region : {&home_, &abroad_}) {
    region->faulty.Set({});
    region->network.SetLatency(Millis(5));
  }
  for (Service& service : services_) {
    Restart(service);
  }
  stormy_ = false;
  world_.Pass(Seconds(42));  // the last late copy has arrived
  std::vector<Key> open;
  const BootTime end = world_.Ticks() + kCalmMax;
  do {
    for (const Key& key : open) {
      if (key.table == Table::kEvents) {  // those that were refused wait for people
        world_.Run(Meddle(AnyShop(), key));
      }
    }
    world_.Pass(Seconds(5));
    open = judge_.StillOpen();
  } while ((!open.empty() || callers_.running() > 0) && world_.Ticks() < end);
  judge_.Expect(open.empty(), "nothing is left for ever", open.empty() ? "" : open.front().id);
  judge_.ExpectCopy(abroad_.site, "the other region gets all events and adds up");
  world_.Run(Audit(mirror_));
  for (Service& service : services_) {
    Restart(service);  // for its counts
    service.shop = nullptr;
  }
  world_.Pass(Seconds(1));
}

// O13. Each record goes back to a moment of its own, but for one table that has all entries.
void Life::Restore() {
  home_.site.Watch(nullptr);
  const auto& history = judge_.history();
  const Table whole =
      std::array{Table::kOperations, Table::kLedger, Table::kEvents}[world_.Draw() % 3];
  std::map<std::pair<Table, std::string>, Record> restored;
  for (std::size_t at = 0; at < history.size(); ++at) {
    const auto& [key, record] = history[at];
    Record& kept = restored[{key.table, key.id}];
    kept = key.table == whole || at < history.size() / 2 || world_.OneIn(2) ? record : kept;
  }
  for (const auto& [key, record] : restored) {
    home_.site.Poke({key.first, key.second}, record);
  }
  Shop shop(settings_, home_.site, world_);
  const Result<Books> books = world_.Run(RepairBooks(shop));
  judge_.Expect(books.ok() && books->balanced, "a restore is completed",
                books.ok() ? ToJson(*books) : books.error().message);
  judge_.ExpectCopy(home_.site, "a restore is completed");
  lived_.counts["records mended"] += books.ok() ? books->mended : 0;
}

Lived Life::Run() {
  for (const auto age : {&Life::Storm, &Life::Calm, &Life::Restore}) {
    if (judge_.broken().empty()) {
      (this->*age)();
    }
  }
  std::string bytes;
  for (const auto& [key, record] : judge_.history()) {
    bytes += values::Encode(record);
    if (key.table == Table::kOperations && TextOf(record, "state") != "PENDING") {
      ++lived_.counts[TextOf(record, "state") + " " + TextOf(record, "kind")];
      ++lived_.counts["operations"];
    }
  }
  lived_.digest = ToHex(Hash128(bytes));
  lived_.broken = judge_.broken();
  return lived_;
}

}  // namespace

Lived Live(std::uint64_t seed) {
  return Life(seed).Run();
}

}  // namespace holdfast::orders
