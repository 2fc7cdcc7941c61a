// Turns each kind of request into a ledger entry: which shards change, what the order becomes, and
// what is booked.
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

constexpr std::size_t kItemsAtOnce = 8;  // Each item may read all of its shards.

// What a kind of operation does to each unit, to the state of its order, and to the customer's
// account (1 charges the total, -1 refunds it).
struct Transition {
  Counts unit;
  OrderState to = OrderState::kSold;
  std::int64_t charges = 0;
};

Transition GetTransition(Kind kind) {
  switch (kind) {
    case Kind::kBuy:
      return {{.available = -1, .sold = 1}, OrderState::kSold, 1};
    case Kind::kReserve:
      return {{.available = -1, .reserved = 1}, OrderState::kHeld, 0};
    case Kind::kConfirm:
      return {{.reserved = -1, .sold = 1}, OrderState::kSold, 1};
    case Kind::kRelease:
    case Kind::kExpire:
      return {{.available = 1, .reserved = -1}, OrderState::kRestocked, 0};
    case Kind::kCancel:
      return {{.available = 1, .returned = 1}, OrderState::kRestocked, -1};
    case Kind::kReceive:
    case Kind::kAdjust:
    case Kind::kGather:
      break;
  }
  return {{.received = 1, .available = 1}};
}

void AddUnits(LedgerEntry& entry, const std::string& item, std::int64_t shard, std::int64_t units) {
  auto change =
      std::find_if(entry.changes.begin(), entry.changes.end(),
                   [&](const StockChange& one) { return one.shard == shard && one.item == item; });
  if (change == entry.changes.end()) {
    change = entry.changes.insert(change, {item, shard});
  }
  change->by.Add(GetTransition(entry.kind).unit, units);
}

// Completes `entry` with the new state of `order`, its stock changes and its postings.
Effect MakeOrderEffect(LedgerEntry&& entry, Order&& order) {
  const Transition transition = GetTransition(entry.kind);
  order.state = transition.to;
  for (const Line& line : order.lines) {
    for (const Allocation& allocation : line.shards) {
      AddUnits(entry, line.item, allocation.shard, allocation.quantity);
    }
  }
  if (transition.charges != 0) {
    entry.postings = {{"receivable", transition.charges * order.total},
                      {"sales", -transition.charges * order.total}};
  }
  entry.order = std::move(order);
  return {std::move(entry)};
}

// How many units of one item an operation needs, and which shards supply them.
struct Demand {
  std::int64_t quantity = 0;
  std::vector<Allocation> allocations = {};
  // The number of ledger entries over all shards. It grows with each change of the stock, which
  // gives each gathering a new idempotency key.
  std::int64_t entries = 0;
};
using Demands = std::map<std::string, Demand>;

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

// Fills in the shards that supply `demand`. Returns nothing on success, and otherwise the failure
// or error that replaces the plan. "Out of stock" needs two rounds of reads between which no shard
// gained units.
Task<std::optional<Plan>> FindUnits(RetryContext& retry, StockReader& reader, const std::string& id,
                                    const std::string& item, Demand& demand, bool optimistic) {
  if (optimistic) {
    const Result<Item> known = co_await reader.ReadCachedItem(retry, item);
    if (known.ok() && known->shards > 0) {
      demand.allocations.push_back({PickBucket(id, known->shards), demand.quantity});
      co_return std::nullopt;
    }
  }
  Stock earlier;
  for (int round = 1;; ++round) {
    Result<Stock> stock = co_await reader.ReadStock(retry, Cause::kPlan, item);
    if (!stock.ok()) {
      co_return stock.error();
    }
    demand.allocations =
        AllocateUnits(*stock, demand.quantity, PickBucket(id, std::ssize(stock->shards)));
    if (!demand.allocations.empty()) {
      for (const Shard& shard : stock->shards) {
        demand.entries += shard.entries;
      }
      co_return std::nullopt;
    }
    if (NoUnitsAdded(earlier, *stock) || Planted(Bug::kSoldOutAfterOneRead)) {
      co_return OutOfStock(*stock, demand.quantity);
    }
    earlier = std::move(*stock);
    // The two rounds of a pair follow each other without a pause.
    if (round % 2 == 0) {
      const bool may_retry = co_await retry.BackOff(StoreOutcome::kConflict, round / 2);
      if (!may_retry) {
        co_return UnavailableError("the stock of " + Quoted(item) + " keeps changing");
      }
    }
  }
}

// If the plan would change more than `changes_max` shards, returns gatherings for the most
// scattered items, as few as needed.
GatherFirst GatherIfScattered(const Demands& demands, const std::string& id,
                              std::size_t changes_max) {
  std::size_t changes = 0;
  std::multimap<std::size_t, const Demands::value_type*, std::greater<>> by_shards;
  for (const auto& demand : demands) {
    changes += demand.second.allocations.size();
    by_shards.emplace(demand.second.allocations.size(), &demand);
  }
  GatherFirst first;
  for (auto next = by_shards.begin(); next != by_shards.end() && changes > changes_max; ++next) {
    const auto& [item, demand] = *next->second;
    first.push_back({fmt::format("gather/{}/{}/{}", id, item, demand.entries),
                     {.kind = Kind::kGather, .item = item, .quantity = demand.quantity}});
    changes -= next->first - 1;
  }
  return first;
}

// Builds the order. Lines with the same item and price are merged, and each line records the shards
// that its units come from.
Order NewOrder(const LedgerEntry& entry, const Request& request, Demands&& demands,
               Duration default_hold) {
  Order order{.id = entry.operation,
              .customer = request.customer,
              .currency = request.currency,
              .created = entry.at};
  if (request.kind == Kind::kReserve) {
    order.expires =
        entry.at + (request.hold_seconds > 0 ? Seconds(request.hold_seconds) : default_hold);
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
    for (Allocation& allocation : demands.at(line.item).allocations) {
      if (const std::int64_t units = std::min(missing, allocation.quantity); units > 0) {
        line.shards.push_back({allocation.shard, units});
        allocation.quantity -= units;
        missing -= units;
      }
    }
  }
  return order;
}

// Plans a confirmation, release, expiry or cancellation. A confirmation is in time if it was
// requested before the reservation expired.
Task<Plan> PlanOrderChange(RetryContext& retry, LedgerEntry entry, const Request& request,
                           WallTime requested_at) {
  const Result<Record> record = co_await retry.Read(Cause::kPlan, OrderKey(request.order));
  Result<Order> order = record.ok() ? ParseOrder(*record) : record.error();
  if (!order.ok()) {
    co_return order.error();
  }
  const OrderState needed = request.kind == Kind::kCancel ? OrderState::kSold : OrderState::kHeld;
  if (order->state != needed) {
    co_return Failure{"WRONG_STATE",
                      fmt::format("the order is {}; to {} it, it has to be {}",
                                  NameOf(order->state), NameOf(request.kind), NameOf(needed))};
  }
  if (request.kind == Kind::kConfirm && requested_at > order->expires) {
    co_return Failure{"EXPIRED", "the reservation ended at " + TimeText(order->expires)};
  }
  ++order->seq;
  order->expires = {};
  co_return MakeOrderEffect(std::move(entry), std::move(*order));
}

Status ValidateItem(const Result<Item>& item, const Request& request, const std::string& field) {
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

Planner::Planner(const Options& options, StockReader& stock, Environment& env)
    : options_(options), stock_(stock), env_(env) {
  HF_CHECK(options.default_shards >= 1 && options.default_shards <= kShardsMax,
           "a new item gets a valid number of shards");
  HF_CHECK(options.changes_max >= 1 && options.changes_max <= kChangesMax,
           "the changes of an order fit into one transaction");
}

Task<Plan> Planner::PlanNewOrder(RetryContext& retry, LedgerEntry entry, const Request& request,
                                 bool optimistic) {
  Demands demands;
  for (const Line& line : request.lines) {
    demands[line.item].quantity += line.quantity;
  }
  for (auto demand = demands.begin(); demand != demands.end();) {
    std::vector<Task<std::optional<Plan>>> searches;
    for (; demand != demands.end() && searches.size() < kItemsAtOnce; ++demand) {
      searches.push_back(
          FindUnits(retry, stock_, entry.operation, demand->first, demand->second, optimistic));
    }
    for (const auto& search : searches) {
      std::optional<Plan> alternative = co_await search;
      if (alternative.has_value()) {
        co_return std::move(*alternative);
      }
    }
  }
  if (GatherFirst first = GatherIfScattered(demands, entry.operation, options_.changes_max);
      !first.empty()) {
    co_return first;
  }
  Order order = NewOrder(entry, request, std::move(demands), options_.default_hold);
  co_return MakeOrderEffect(std::move(entry), std::move(order));
}

// Plans a receipt or a positive adjustment. The first receipt creates the item.
Task<Plan> Planner::PlanIntake(RetryContext& retry, LedgerEntry entry, const Request& request) {
  const Result<Item> found = co_await stock_.ReadItem(retry, Cause::kPlan, request.item);
  if (!found.ok()) {
    co_return found.error();
  }
  Item item = *found;
  if (found->shards == 0) {
    item.currency = request.currency;
    item.shards = request.shards > 0 ? request.shards : options_.default_shards;
  } else if (!request.currency.empty() && request.currency != item.currency) {
    co_return WrongCurrency(item, request.currency);
  }
  item.shards = std::max(item.shards, request.shards);
  if (item.shards > found->shards) {
    entry.item = item;
    // Shard 0 stores the item's definition, so the entry must include it.
    AddUnits(entry, item.name, 0, 0);
    stock_.Invalidate(item.name);
  }
  for (const Allocation& allocation :
       SpreadUnits(request.quantity, item.shards, PickBucket(entry.operation, item.shards))) {
    AddUnits(entry, item.name, allocation.shard, allocation.quantity);
  }
  co_return Effect{std::move(entry), found->shards};
}

// Plans a write-off or a gathering. A gathering puts the removed units back into the fullest of
// their shards.
Task<Plan> Planner::PlanRemoval(RetryContext& retry, LedgerEntry entry, const Request& request) {
  Demand demand{.quantity = std::abs(request.quantity)};
  std::optional<Plan> alternative =
      co_await FindUnits(retry, stock_, entry.operation, request.item, demand, false);
  if (alternative.has_value()) {
    co_return std::move(*alternative);
  }
  for (const Allocation& allocation : demand.allocations) {
    AddUnits(entry, request.item, allocation.shard, -allocation.quantity);
  }
  if (request.kind == Kind::kGather) {
    AddUnits(entry, request.item, demand.allocations.front().shard, demand.quantity);
  }
  co_return Effect{std::move(entry)};
}

Task<Plan> Planner::MakePlan(RetryContext& retry, const Operation& operation,
                             const Request& request, bool optimistic) {
  LedgerEntry entry{.operation = operation.id,
                    .kind = request.kind,
                    .at = env_.NowMillis(),
                    .principal = operation.principal,
                    .fingerprint = operation.fingerprint,
                    .note = request.note};
  if (request.kind == Kind::kBuy || request.kind == Kind::kReserve) {
    return PlanNewOrder(retry, std::move(entry), request, optimistic);
  }
  if (!request.order.empty()) {
    return PlanOrderChange(retry, std::move(entry), request, operation.begun);
  }
  if (request.kind == Kind::kGather || request.quantity < 0) {
    return PlanRemoval(retry, std::move(entry), request);
  }
  return PlanIntake(retry, std::move(entry), request);
}

Task<Status> Planner::Validate(RetryContext& retry, const Request& request) {
  if (!request.order.empty()) {
    const Result<Record> order = co_await retry.Read(Cause::kPlan, OrderKey(request.order));
    if (order.ok() && order->empty()) {
      co_return Error{ErrorCode::kNotFound, "there is no order " + request.order, "id", {}};
    }
    co_return order.ok() ? Status() : order.error();
  }
  if (!request.item.empty()) {
    const Result<Item> item = co_await stock_.ReadCachedItem(retry, request.item);
    co_return ValidateItem(item, request, "sku");
  }
  std::vector<Task<Result<Item>>> reads;
  for (const Line& line : request.lines) {
    reads.push_back(stock_.ReadCachedItem(retry, line.item));
  }
  const std::vector<Result<Item>> items = co_await All(reads);
  Status status;
  for (std::size_t i = 0; i < items.size() && status.ok(); ++i) {
    status = ValidateItem(items[i], request, fmt::format("lines[{}].item", i));
  }
  co_return status;
}

}  // namespace holdfast::orders
