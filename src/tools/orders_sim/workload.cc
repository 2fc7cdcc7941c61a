// Draws the kind and the content of each request.
#include "tools/orders_sim/workload.h"

#include <algorithm>

namespace holdfast::orders {

std::string Workload::AnyItem() {
  return "item/" + std::to_string(env_.Between(1, items_));
}

void Workload::Remember(const Order& order) {
  if (order.state != OrderState::kClosed || order.restocking_fee > 0) {
    orders_.push_back(order);
  }
}

Request Workload::MakeRequest() {
  if (removes_items_ && env_.OneIn(3)) {
    return MakeMistake();
  }
  const std::int64_t what = env_.Between(0, 9);
  if (what < 4 && !orders_.empty()) {
    return MakeOrderChange(
        orders_[orders_.size() - 1 - env_.Random() % std::min<std::size_t>(orders_.size(), 4)]);
  }
  if (what < 6) {
    return MakeStockRequest();
  }
  Request request{.kind = env_.OneIn(2) ? Kind::kBuy : Kind::kReserve,
                  .customer = env_.OneIn(8) ? "" : "c",
                  .currency = "EUR",
                  .lines = MakeLines(),
                  .hold_seconds = env_.Between(1, 30)};
  if (env_.OneIn(2)) {
    request.charges = MakeCharges();
    request.share_discount = refunds_vary_ && env_.OneIn(2);
  }
  if (env_.OneIn(8)) {
    request.metadata = Metadata{{"long enough to be compressed", std::string(256, 'x')}};
  }
  return request;
}

// An item that is created and removed again and again, and is seldom ordered.
Request Workload::MakeMistake() {
  const std::string item = "mistake";
  const std::int64_t what = env_.Between(0, 11);
  if (what == 0) {
    return {
        .kind = Kind::kReserve, .currency = "EUR", .lines = {{item, 1, 100}}, .hold_seconds = 1};
  }
  if (what < 6) {
    return {.kind = Kind::kRemove, .item = item};
  }
  const Kind kind = what == 6 ? Kind::kCount : what == 7 ? Kind::kAdjust : Kind::kReceive;
  return {.kind = kind, .item = item, .quantity = env_.Between(1, 3)};
}

Request Workload::MakeStockRequest() {
  if (env_.OneIn(counts_often_ ? 2 : 8)) {
    return {
        .kind = Kind::kCount, .item = AnyItem(), .quantity = env_.Between(0, 5 * quantity_max_)};
  }
  if (env_.OneIn(5)) {
    return {.kind = Kind::kAdjust, .item = AnyItem(), .quantity = env_.OneIn(2) ? 1 : -2};
  }
  return {.kind = Kind::kReceive,
          .item = AnyItem(),
          .quantity = env_.Between(1, 4 * quantity_max_ - 1),
          .shards = env_.OneIn(8) ? env_.Between(4, 6) : 0};
}

Request Workload::MakeOrderChange(const Order& order) {
  if (refunds_vary_ && order.state != OrderState::kHeld &&
      (order.state == OrderState::kClosed || env_.OneIn(3))) {
    const std::int64_t left = order.total - order.refunded;
    return {.kind = Kind::kRefund, .order = order.id, .amount = env_.Between(1, left + 1)};
  }
  constexpr std::array kOfHeld = {Kind::kConfirm, Kind::kConfirm, Kind::kRelease, Kind::kExtend,
                                  Kind::kChange};
  const bool sold = order.state == OrderState::kSold;
  const Kind refund = env_.OneIn(2) ? Kind::kCancel : Kind::kReturn;
  Request request{.kind = sold ? refund : kOfHeld[env_.Random() % kOfHeld.size()],
                  .order = order.id};
  request.write_off = request.kind == Kind::kReturn && env_.OneIn(2);
  if (request.kind == Kind::kExtend) {
    request.hold_seconds = env_.Between(1, 30);
  } else if (request.kind == Kind::kChange) {
    request.lines = MakeLines();
  } else if (request.kind != Kind::kRelease && !env_.OneIn(3)) {
    const Line& line = order.lines[env_.Random() % order.lines.size()];
    request.parts.push_back({line.item, env_.Between(1, line.quantity), line.unit_price});
  }
  if (sold && !order.charges.empty() && env_.OneIn(3)) {
    Charge part = order.charges[env_.Random() % order.charges.size()];
    request.charges = {Charge{part.type, part.name, part.amount / env_.Between(1, 2)}};
  } else if ((request.kind == Kind::kChange || request.kind == Kind::kConfirm) && env_.OneIn(4)) {
    request.charges = MakeCharges();
  }
  if (refunds_vary_ && request.kind != Kind::kRelease && request.kind != Kind::kExtend) {
    request.share_discount = env_.OneIn(2);
    request.restocking_fee = sold && env_.OneIn(3) ? env_.Between(1, 60) : 0;
  }
  return request;
}

std::vector<Line> Workload::MakeLines() {
  std::vector<Line> lines;
  for (std::int64_t count = env_.Between(1, std::min<std::int64_t>(quantity_max_, 3)); count > 0;
       --count) {
    lines.push_back({AnyItem(), env_.Between(1, quantity_max_), env_.Between(99, 100)});
  }
  return lines;
}

std::vector<Charge> Workload::MakeCharges() {
  std::vector<Charge> charges = {{ChargeType::kShipping, "", env_.Between(0, 50)}};
  if (env_.OneIn(2)) {
    charges.push_back({ChargeType::kTax, "VAT", env_.Between(1, 40)});
  }
  if (env_.OneIn(2)) {
    charges.push_back({ChargeType::kDiscount, "", -env_.Between(1, 150)});
  }
  return charges;
}

}  // namespace holdfast::orders
