#include "tools/demo/orders/orders_clients.h"

#include <fmt/core.h>

#include "orders/core/json.h"

namespace holdfast::orders {
namespace {

constexpr int kCallers = 48;

// The fields of an operation that the callers read.
struct OperationReply {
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

const std::vector<std::string>& DemoClients::Items() {
  static const std::vector<std::string> items = {"anchor", "buoy", "rope", "sail"};
  return items;
}

DemoClients::TrackedRequest& DemoClients::NewReceipt(const std::string& item) {
  // Anchors are scarce, so that some orders fail and the service has to search all shards.
  const std::int64_t quantity = item == "anchor" ? 15 : 60;
  return requests_.emplace_back(
      TrackedRequest{std::to_string(++totals_.requests),
                     Kind::kReceive,
                     "/v1/items/" + item + "/receipts",
                     JsonOut()("quantity", quantity)("currency", "EUR")("shards", 4).Take(),
                     {{item, quantity}}});
}

DemoClients::TrackedRequest& DemoClients::NewRandomRequest() {
  const auto any_item = [this] { return Items()[random_() % Items().size()]; };
  const std::uint64_t roll = random_() % 100;
  if (roll < 8) {
    return NewReceipt(any_item());
  }
  TrackedRequest& tracked =
      requests_.emplace_back(TrackedRequest{std::to_string(++totals_.requests)});
  if (roll < 30 && !orders_.empty()) {
    // Follow up on a recent order, so that several callers sometimes race for the same one.
    const TrackedRequest& order =
        *orders_[orders_.size() - 1 - random_() % std::min<std::size_t>(orders_.size(), 8)];
    tracked.kind = order.kind == Kind::kBuy ? Kind::kCancel
                   : roll % 4 == 0          ? Kind::kRelease
                                            : Kind::kConfirm;
    tracked.path = fmt::format("/v1/{}/{}/{}", order.kind == Kind::kBuy ? "orders" : "reservations",
                               order.operation, NameOf(tracked.kind));
    tracked.lines = order.lines;
    return tracked;
  }
  for (std::uint64_t lines = 1 + random_() % 2; lines > 0; --lines) {
    tracked.lines.push_back({any_item(), static_cast<std::int64_t>(1 + random_() % 3),
                             static_cast<std::int64_t>(99 + random_() % 4900)});
  }
  const bool reserves = roll >= 80;
  tracked.kind = reserves ? Kind::kReserve : Kind::kBuy;
  tracked.path = reserves ? "/v1/reservations" : "/v1/orders";
  tracked.body = JsonOut()("customer", fmt::format("customer-{}", random_() % 100))(
                     "currency", "EUR")("lines", tracked.lines)
                     .Maybe("hold_seconds", reserves ? 1 : 0)
                     .Take();
  return tracked;
}

Task<> DemoClients::SendWithRetries(TrackedRequest& tracked, bool may_abandon) {
  fetch::Request request{.method = "POST", .url = url_ + tracked.path, .body = tracked.body};
  request.fields.emplace_back("Content-Type: application/json");
  request.fields.push_back("Idempotency-Key: " + tracked.key);
  for (;; ++totals_.retries) {
    const fetch::Response response = co_await loop_.Fetch(request);
    if (HandleResponse(tracked, response)) {
      co_return Done();
    }
    if (tracked.state < State::kCommitted) {
      if (may_abandon && response.sent && random_() % 2 == 0) {
        ++totals_.abandoned;
        co_return Done();
      }
      co_await loop_.Pause(loop_.RandomDuration(Millis(300)));
    }
  }
}

bool DemoClients::HandleResponse(TrackedRequest& tracked, const fetch::Response& response) {
  if (response.status == 0 || response.status == 504) {
    return tracked.state >= State::kCommitted;
  }
  const Result<OperationReply> reply = FromJson<OperationReply>(response.body);
  const bool known = !tracked.operation.empty();
  const bool ended = tracked.state >= State::kCommitted;
  if (!reply.ok() || (known && reply->operation != tracked.operation) ||
      (ended && reply->state != tracked.state)) {
    totals_.contradictions.push_back(
        fmt::format("key {}: HTTP {} {}", tracked.key, response.status, response.body));
    return true;
  }
  tracked.operation = reply->operation;
  tracked.state = reply->state;
  totals_.stored += known ? 0 : 1;
  if (ended || tracked.state < State::kCommitted) {
    return ended;
  }
  ++totals_.finished;
  if (tracked.state == State::kCommitted &&
      (tracked.kind == Kind::kBuy || tracked.kind == Kind::kReserve)) {
    orders_.push_back(&tracked);
  }
  // One time in ten the caller retries anyway, as if this response had been lost.
  return random_() % 10 != 0;
}

Task<> DemoClients::ReceiveInitialStock() {
  for (const std::string& item : Items()) {
    co_await SendWithRetries(NewReceipt(item), false);
  }
  co_return Done();
}

Task<> DemoClients::RunCaller(std::int64_t operations, Duration max_pause) {
  while (totals_.stored < operations && totals_.contradictions.empty()) {
    co_await SendWithRetries(NewRandomRequest(), true);
    co_await loop_.Pause(loop_.RandomDuration(max_pause));
  }
  co_return Done();
}

Task<> DemoClients::SendRequests(std::int64_t operations, Duration max_pause) {
  std::vector<Task<>> callers;
  for (int i = 0; i < kCallers; ++i) {
    callers.push_back(RunCaller(operations, max_pause));
  }
  co_await All(callers);
  co_return Done();
}

Task<> DemoClients::RunLookups() {
  while (next_lookup_ < requests_.size()) {
    const TrackedRequest& tracked = requests_[next_lookup_++];
    const fetch::Request request{.url = url_ + "/v1/operations?idempotency_key=" + tracked.key};
    fetch::Response response;
    for (int tries = 0; tries < 5 && (response.status == 0 || response.status == 503); ++tries) {
      response = co_await loop_.Fetch(request);
    }
    CountOutcome(tracked, response);
  }
  co_return Done();
}

Task<> DemoClients::LookUpOutcomes() {
  std::vector<Task<>> callers;
  for (int i = 0; i < kCallers; ++i) {
    callers.push_back(RunLookups());
  }
  co_await All(callers);
  co_return Done();
}

void DemoClients::CountOutcome(const TrackedRequest& tracked, const fetch::Response& response) {
  if (response.status == 404 && tracked.operation.empty()) {
    ++totals_.never_arrived;
    return;
  }
  const Result<OperationReply> reply = FromJson<OperationReply>(response.body);
  if (!reply.ok() || reply->history.empty() ||
      (!tracked.operation.empty() && reply->operation != tracked.operation) ||
      (tracked.state >= State::kCommitted && reply->state != tracked.state)) {
    return totals_.contradictions.push_back(fmt::format("key {} was reported as {}, and is now: {}",
                                                        tracked.key, NameOf(tracked.state),
                                                        response.body));
  }
  totals_.by_reconciler += reply->history.back().by == "reconciler" ? 1 : 0;
  ++(reply->state == State::kCommitted ? totals_.committed
     : reply->state == State::kFailed  ? totals_.failed
                                       : totals_.open);
  if (reply->state != State::kCommitted) {
    return;
  }
  const auto is = [&](Kind kind) { return tracked.kind == kind ? 1 : 0; };
  const std::int64_t sells = is(Kind::kBuy) + is(Kind::kConfirm);
  totals_.expired_reservations += is(Kind::kReserve) - is(Kind::kConfirm) - is(Kind::kRelease);
  for (const Line& line : tracked.lines) {
    totals_.units[line.item].Add(
        {.received = is(Kind::kReceive), .sold = sells, .returned = is(Kind::kCancel)},
        line.quantity);
    totals_.cents += (sells - is(Kind::kCancel)) * line.quantity * line.unit_price;
  }
}

}  // namespace holdfast::orders
