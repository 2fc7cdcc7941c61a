#include "tools/demo/orders/orders_clients.h"

#include <fmt/core.h>

#include "orders/core/json.h"

namespace holdfast::orders {
namespace {

constexpr int kCallers = 48;

struct Said {
  struct Step {
    std::string by;
    static void Fields(auto& self, auto& io) { io.Maybe("by", self.by); }
  };
  std::string operation;
  State state = State::kPending;
  std::vector<Step> history;
  static void Fields(auto& self, auto& io) {
    io("operation", self.operation)("state", self.state).Maybe("history", self.history);
  }
};

}  // namespace

const std::vector<std::string>& Crowd::Items() {
  static const std::vector<std::string> items = {"anchor", "buoy", "rope", "sail"};
  return items;
}

Crowd::Wished& Crowd::Receipt(const std::string& item) {
  // Anchors are scarce, so that some orders fail and last units are looked for.
  const std::int64_t quantity = item == "anchor" ? 15 : 60;
  return wishes_.emplace_back(
      Wished{std::to_string(++tally_.asked),
             Kind::kReceive,
             "/v1/items/" + item + "/receipts",
             JsonOut()("quantity", quantity)("currency", "EUR")("shards", 4).Take(),
             {{item, quantity}}});
}

Crowd::Wished& Crowd::Draw() {
  const auto any_item = [this] { return Items()[dice_() % Items().size()]; };
  const std::uint64_t what = dice_() % 100;
  if (what < 8) {
    return Receipt(any_item());
  }
  Wished& wish = wishes_.emplace_back(Wished{std::to_string(++tally_.asked)});
  if (what < 30 && !orders_.empty()) {  // one of the latest, which another caller may be at, too
    const Wished& order =
        *orders_[orders_.size() - 1 - dice_() % std::min<std::size_t>(orders_.size(), 8)];
    wish.kind = order.kind == Kind::kBuy ? Kind::kCancel
                : what % 4 == 0          ? Kind::kRelease
                                         : Kind::kConfirm;
    wish.path = fmt::format("/v1/{}/{}/{}", order.kind == Kind::kBuy ? "orders" : "reservations",
                            order.operation, NameOf(wish.kind));
    wish.lines = order.lines;
    return wish;
  }
  for (std::uint64_t lines = 1 + dice_() % 2; lines > 0; --lines) {
    wish.lines.push_back({any_item(), static_cast<std::int64_t>(1 + dice_() % 3),
                          static_cast<std::int64_t>(99 + dice_() % 4900)});
  }
  const bool reserves = what >= 80;
  wish.kind = reserves ? Kind::kReserve : Kind::kBuy;
  wish.path = reserves ? "/v1/reservations" : "/v1/orders";
  wish.body = JsonOut()("customer", fmt::format("customer-{}", dice_() % 100))("currency", "EUR")(
                  "lines", wish.lines)
                  .Maybe("hold_seconds", reserves ? 1 : 0)
                  .Take();
  return wish;
}

Task<> Crowd::Press(Wished& wish, bool may_leave) {
  fetch::Request request{.method = "POST", .url = url_ + wish.path, .body = wish.body};
  request.fields.emplace_back("Content-Type: application/json");
  request.fields.push_back("Idempotency-Key: " + wish.key);
  for (;; ++tally_.repeats) {
    const fetch::Response response = co_await loop_.Fetch(request);
    if (Hear(wish, response)) {
      co_return Done();
    }
    if (wish.told < State::kCommitted) {
      if (may_leave && response.sent && dice_() % 2 == 0) {
        ++tally_.abandoned;
        co_return Done();
      }
      co_await loop_.Pause(loop_.DrawUpTo(Millis(300)));
    }
  }
}

bool Crowd::Hear(Wished& wish, const fetch::Response& response) {
  if (response.status == 0 || response.status == 504) {
    return wish.told >= State::kCommitted;
  }
  const Result<Said> said = FromJson<Said>(response.body);
  const bool known = !wish.operation.empty();
  const bool ended = wish.told >= State::kCommitted;
  if (!said.ok() || (known && said->operation != wish.operation) ||
      (ended && said->state != wish.told)) {
    tally_.surprises.push_back(
        fmt::format("key {}: HTTP {} {}", wish.key, response.status, response.body));
    return true;
  }
  wish.operation = said->operation;
  wish.told = said->state;
  tally_.stored += known ? 0 : 1;
  if (ended || wish.told < State::kCommitted) {
    return ended;
  }
  ++tally_.told;
  if (wish.told == State::kCommitted && (wish.kind == Kind::kBuy || wish.kind == Kind::kReserve)) {
    orders_.push_back(&wish);
  }
  return dice_() % 10 != 0;  // else it sends again, as if this answer had been lost
}

Task<> Crowd::StockUp() {
  for (const std::string& item : Items()) {
    co_await Press(Receipt(item), false);
  }
  co_return Done();
}

Task<> Crowd::Shopper(std::int64_t operations, Duration pause) {
  while (tally_.stored < operations && tally_.surprises.empty()) {
    co_await Press(Draw(), true);
    co_await loop_.Pause(loop_.DrawUpTo(pause));
  }
  co_return Done();
}

Task<> Crowd::GoShopping(std::int64_t operations, Duration pause) {
  std::vector<Task<>> callers;
  for (int i = 0; i < kCallers; ++i) {
    callers.push_back(Shopper(operations, pause));
  }
  co_await All(callers);
  co_return Done();
}

Task<> Crowd::Inquirer() {
  while (inquired_ < wishes_.size()) {
    const Wished& wish = wishes_[inquired_++];
    const fetch::Request request{.url = url_ + "/v1/operations?idempotency_key=" + wish.key};
    fetch::Response response;
    for (int tries = 0; tries < 5 && (response.status == 0 || response.status == 503); ++tries) {
      response = co_await loop_.Fetch(request);
    }
    Enter(wish, response);
  }
  co_return Done();
}

Task<> Crowd::Inquire() {
  std::vector<Task<>> callers;
  for (int i = 0; i < kCallers; ++i) {
    callers.push_back(Inquirer());
  }
  co_await All(callers);
  co_return Done();
}

void Crowd::Enter(const Wished& wish, const fetch::Response& response) {
  if (response.status == 404 && wish.operation.empty()) {
    ++tally_.never_arrived;
    return;
  }
  const Result<Said> said = FromJson<Said>(response.body);
  if (!said.ok() || said->history.empty() ||
      (!wish.operation.empty() && said->operation != wish.operation) ||
      (wish.told >= State::kCommitted && said->state != wish.told)) {
    return tally_.surprises.push_back(fmt::format("key {} was told {}, and is now: {}", wish.key,
                                                  NameOf(wish.told), response.body));
  }
  tally_.by_reconciler += said->history.back().by == "reconciler" ? 1 : 0;
  ++(said->state == State::kCommitted ? tally_.committed
     : said->state == State::kFailed  ? tally_.failed
                                      : tally_.open);
  if (said->state != State::kCommitted) {
    return;
  }
  const auto is = [&](Kind kind) { return wish.kind == kind ? 1 : 0; };
  const std::int64_t sells = is(Kind::kBuy) + is(Kind::kConfirm);
  tally_.left_held += is(Kind::kReserve) - is(Kind::kConfirm) - is(Kind::kRelease);
  for (const Line& line : wish.lines) {
    tally_.units[line.item].Add(
        {.received = is(Kind::kReceive), .sold = sells, .returned = is(Kind::kCancel)},
        line.quantity);
    tally_.cents += (sells - is(Kind::kCancel)) * line.quantity * line.unit_price;
  }
}

}  // namespace holdfast::orders
