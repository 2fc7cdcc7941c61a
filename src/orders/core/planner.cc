#include "orders/core/planner.h"

#include <algorithm>
#include <map>

#include <fmt/core.h>

#include "common/base/errors.h"
#include "common/base/planted.h"
#include "orders/core/json.h"
#include "orders/core/stock.h"

namespace holdfast::orders {
namespace {

constexpr std::size_t kItemsAtOnce = 8;  // each with reads of all its shards

// What an operation does to one unit, and to the money of its order.
struct Move {
  Counts unit;
  OrderState to = OrderState::kSold;
  std::int64_t charges = 0;
};

Move MoveOf(Kind kind) {
  switch (kind) {
    case Kind::kBuy:
      return {{.available = -1, .sold = 1}, OrderState::kSold, 1};
    case Kind::kReserve:
      return {{.available = -1, .reserved = 1}, OrderState::kHeld, 0};
    case Kind::kConfirm:
      return {{.reserved = -1, .sold = 1}, OrderState::kSold, 1};
    case Kind::kRelease:
    case Kind::kExpire:
      return {{.available = 1, .reserved = -1}, OrderState::kBack, 0};
    case Kind::kCancel:
      return {{.available = 1, .returned = 1}, OrderState::kBack, -1};
    case Kind::kReceive:
    case Kind::kAdjust:
    case Kind::kGather:
      break;
  }
  return {{.received = 1, .available = 1}};
}

void AddUnits(Entry& entry, const std::string& item, std::int64_t shard, std::int64_t units) {
  auto change = std::find_if(entry.changes.begin(), entry.changes.end(), [&](const Change& one) {
    return one.shard == shard && one.item == item;
  });
  if (change == entry.changes.end()) {
    change = entry.changes.insert(change, {item, shard});
  }
  change->by.Add(MoveOf(entry.kind).unit, units);
}

Effect WithOrder(Entry&& entry, Order&& order) {
  const Move move = MoveOf(entry.kind);
  order.state = move.to;
  for (const Line& line : order.lines) {
    for (const Part& part : line.shards) {
      AddUnits(entry, line.item, part.shard, part.quantity);
    }
  }
  if (move.charges != 0) {
    entry.postings = {{"receivable", move.charges * order.total},
                      {"sales", -move.charges * order.total}};
  }
  entry.order = std::move(order);
  return {std::move(entry)};
}

// Units of one item that an operation wants, and where they are.
struct Want {
  std::int64_t quantity = 0;
  std::vector<Part> parts = {};
  std::int64_t entries = 0;  // of all its shards: another number after each change
};
using Wants = std::map<std::string, Want>;

Failure OutOfStock(const Stock& stock, std::int64_t wanted) {
  return {"OUT_OF_STOCK",
          fmt::format("{} of {} wanted, {} available", wanted, Quoted(stock.item.name),
                      stock.Sum().available),
          stock.item.name};
}

Failure WrongCurrency(const Item& item, const std::string& currency) {
  return {
      "WRONG_CURRENCY",
      item.currency.empty()
          ? fmt::format("{} is sold in any currency: only its first receipt can name one",
                        Quoted(item.name))
          : fmt::format("{} is sold in {}, not in {}", Quoted(item.name), item.currency, currency),
      item.name};
}

// Nothing: the parts are found. Else what becomes of the plan instead.
Task<std::optional<Plan>> FindUnits(Errand& errand, const std::string& id, const std::string& item,
                                    Want& want, bool guess) {
  if (guess) {
    const Result<Item> known = co_await RecallItem(errand, item);
    if (known.ok() && known->shards > 0) {
      want.parts.push_back({Pick(id, known->shards), want.quantity});
      co_return std::nullopt;
    }
  }
  Stock earlier;
  for (int round = 1;; ++round) {
    Result<Stock> stock = co_await ReadStock(errand, Cause::kPlan, item);
    if (!stock.ok()) {
      co_return stock.error();
    }
    want.parts = TakeFrom(*stock, want.quantity, Pick(id, std::ssize(stock->shards)));
    if (!want.parts.empty()) {
      for (const Shard& shard : stock->shards) {
        want.entries += shard.entries;
      }
      co_return std::nullopt;
    }
    if (NothingCameIn(earlier, *stock) || Planted(Bug::kSoldOutAtFirstLook)) {
      co_return OutOfStock(*stock, want.quantity);
    }
    earlier = std::move(*stock);
    if (round % 2 == 0) {  // the two of a pair follow each other closely
      const bool patient = co_await errand.BackOff(Conclusion::kConflict, round / 2);
      if (!patient) {
        co_return UnavailableError("the stock of " + Quoted(item) + " does not hold still");
      }
    }
  }
}

// The items that lie in the most shards, as few as will do.
GatherFirst GatherIfScattered(const Wants& wants, const std::string& id, std::size_t changes_max) {
  std::size_t changes = 0;
  std::multimap<std::size_t, const Wants::value_type*, std::greater<>> by_shards;
  for (const auto& want : wants) {
    changes += want.second.parts.size();
    by_shards.emplace(want.second.parts.size(), &want);
  }
  GatherFirst first;
  for (auto most = by_shards.begin(); most != by_shards.end() && changes > changes_max; ++most) {
    const auto& [item, want] = *most->second;
    first.push_back({fmt::format("gather/{}/{}/{}", id, item, want.entries),
                     {.kind = Kind::kGather, .item = item, .quantity = want.quantity}});
    changes -= most->first - 1;
  }
  return first;
}

Order NewOrder(const Entry& entry, const Request& request, Wants&& wants, Duration usual_hold) {
  Order order{.id = entry.operation,
              .customer = request.customer,
              .currency = request.currency,
              .created = entry.at};
  if (request.kind == Kind::kReserve) {
    order.expires =
        entry.at + (request.hold_seconds > 0 ? Seconds(request.hold_seconds) : usual_hold);
  }
  for (const Line& line : request.lines) {
    const auto same = std::find_if(order.lines.begin(), order.lines.end(), [&](const Line& other) {
      return other.item == line.item && other.unit_price == line.unit_price;
    });
    if (same == order.lines.end()) {
      order.lines.push_back(line);
    } else {
      same->quantity += line.quantity;
    }
    order.total += line.quantity * line.unit_price;
  }
  for (Line& line : order.lines) {
    std::int64_t missing = line.quantity;
    for (Part& part : wants.at(line.item).parts) {
      if (const std::int64_t units = std::min(missing, part.quantity); units > 0) {
        line.shards.push_back({part.shard, units});
        part.quantity -= units;
        missing -= units;
      }
    }
  }
  return order;
}

Task<Plan> PlanNewOrder(Errand& errand, Entry entry, const Request& request, bool guess) {
  const Settings& settings = errand.shop().settings;
  Wants wants;
  for (const Line& line : request.lines) {
    wants[line.item].quantity += line.quantity;
  }
  for (auto want = wants.begin(); want != wants.end();) {
    std::vector<Task<std::optional<Plan>>> searches;
    for (; want != wants.end() && searches.size() < kItemsAtOnce; ++want) {
      searches.push_back(FindUnits(errand, entry.operation, want->first, want->second, guess));
    }
    for (const auto& search : searches) {
      std::optional<Plan> instead = co_await search;
      if (instead.has_value()) {
        co_return std::move(*instead);
      }
    }
  }
  if (GatherFirst first = GatherIfScattered(wants, entry.operation, settings.changes_max);
      !first.empty()) {
    co_return first;
  }
  Order order = NewOrder(entry, request, std::move(wants), settings.hold);
  co_return WithOrder(std::move(entry), std::move(order));
}

Task<Plan> PlanChangeOfOrder(Errand& errand, Entry entry, const Request& request, WallTime asked) {
  const Result<Record> record = co_await errand.Read(Cause::kPlan, OrderKey(request.order));
  Result<Order> order = record.ok() ? OrderOf(*record) : record.error();
  if (!order.ok()) {
    co_return order.error();
  }
  const OrderState needed = request.kind == Kind::kCancel ? OrderState::kSold : OrderState::kHeld;
  if (order->state != needed) {
    co_return Failure{"WRONG_STATE",
                      fmt::format("the order is {}; to {} it, it has to be {}",
                                  NameOf(order->state), NameOf(request.kind), NameOf(needed))};
  }
  if (request.kind == Kind::kConfirm && asked > order->expires) {
    co_return Failure{"EXPIRED", "the reservation ended at " + TimeText(order->expires)};
  }
  ++order->seq;
  order->expires = {};
  co_return WithOrder(std::move(entry), std::move(*order));
}

Task<Plan> PlanIntake(Errand& errand, Entry entry, const Request& request) {
  const Result<Item> found = co_await ReadItem(errand, Cause::kPlan, request.item);
  if (!found.ok()) {
    co_return found.error();
  }
  Item item = *found;
  if (found->shards == 0) {
    item.currency = request.currency;
    item.shards = request.shards > 0 ? request.shards : errand.shop().settings.shards;
  } else if (!request.currency.empty() && request.currency != item.currency) {
    co_return WrongCurrency(item, request.currency);
  }
  item.shards = std::max(item.shards, request.shards);
  if (item.shards > found->shards) {
    entry.item = item;
    AddUnits(entry, item.name, 0, 0);  // it says what the item is
    errand.shop().known_items.erase(item.name);
  }
  for (const Part& part :
       Spread(request.quantity, item.shards, Pick(entry.operation, item.shards))) {
    AddUnits(entry, item.name, part.shard, part.quantity);
  }
  co_return Effect{std::move(entry), found->shards};
}

// A write-off, or a gathering, which brings the units back into the fullest of their shards.
Task<Plan> PlanRemoval(Errand& errand, Entry entry, const Request& request) {
  Want want{.quantity = std::abs(request.quantity)};
  std::optional<Plan> instead =
      co_await FindUnits(errand, entry.operation, request.item, want, false);
  if (instead.has_value()) {
    co_return std::move(*instead);
  }
  for (const Part& part : want.parts) {
    AddUnits(entry, request.item, part.shard, -part.quantity);
  }
  if (request.kind == Kind::kGather) {
    AddUnits(entry, request.item, want.parts.front().shard, want.quantity);
  }
  co_return Effect{std::move(entry)};
}

Status CheckItem(const Result<Item>& item, const Request& request, const std::string& field) {
  if (!item.ok()) {
    return item.error();
  }
  const bool receipt = request.kind == Kind::kReceive;
  if (item->shards == 0) {
    return receipt ? Status()
                   : InvalidArgument(field, "an item that has had a receipt",
                                     "there is no item " + Quoted(item->name));
  }
  if (!request.currency.empty() && request.currency != item->currency &&
      (receipt || !item->currency.empty())) {
    return InvalidArgument("currency", "that of the item",
                           WrongCurrency(*item, request.currency).detail);
  }
  if (request.shards > 0 && request.shards < item->shards) {
    return InvalidArgument("shards", fmt::format("{} .. {}", item->shards, kShardsMax),
                           fmt::format("{} has {} shards, and their number only grows",
                                       Quoted(item->name), item->shards));
  }
  return {};
}

}  // namespace

Task<Plan> MakePlan(Errand& errand, const Operation& operation, const Request& request,
                    bool guess) {
  Entry entry{.operation = operation.id,
              .kind = request.kind,
              .at = errand.shop().Now(),
              .principal = operation.principal,
              .fingerprint = operation.fingerprint,
              .note = request.note};
  if (request.kind == Kind::kBuy || request.kind == Kind::kReserve) {
    return PlanNewOrder(errand, std::move(entry), request, guess);
  }
  if (!request.order.empty()) {
    return PlanChangeOfOrder(errand, std::move(entry), request, operation.begun);
  }
  if (request.kind == Kind::kGather || request.quantity < 0) {
    return PlanRemoval(errand, std::move(entry), request);
  }
  return PlanIntake(errand, std::move(entry), request);
}

Task<Status> CheckAgainstStore(Errand& errand, const Request& request) {
  if (!request.order.empty()) {
    const Result<Record> order = co_await errand.Read(Cause::kPlan, OrderKey(request.order));
    if (order.ok() && order->empty()) {
      co_return Error{ErrorCode::kNotFound, "there is no order " + request.order, "id", {}};
    }
    co_return order.ok() ? Status() : order.error();
  }
  if (!request.item.empty()) {
    const Result<Item> item = co_await RecallItem(errand, request.item);
    co_return CheckItem(item, request, "sku");
  }
  std::vector<Task<Result<Item>>> reads;
  for (const Line& line : request.lines) {
    reads.push_back(RecallItem(errand, line.item));
  }
  const std::vector<Result<Item>> items = co_await All(reads);
  Status status;
  for (std::size_t i = 0; i < items.size() && status.ok(); ++i) {
    status = CheckItem(items[i], request, fmt::format("lines[{}].item", i));
  }
  co_return status;
}

}  // namespace holdfast::orders
