// Reads what each kind of request needs, and chooses the shards that it changes. order_rules.cc
// decides what becomes of an order.
#include "orders/core/planner.h"

#include <algorithm>
#include <map>
#include <set>

#include <fmt/core.h>

#include "common/base/errors.h"
#include "common/base/planted.h"
#include "common/base/status_macros.h"
#include "orders/core/item_removal.h"
#include "orders/core/json.h"
#include "orders/core/late_operations.h"
#include "orders/core/new_item.h"
#include "orders/core/order_rules.h"
#include "orders/core/refund_rules.h"
#include "orders/core/seal_access.h"

namespace holdfast::orders {
namespace {

constexpr std::size_t kItemsAtOnce = 8;  // Each item may read all of its shards.

// Adds units to a shard, or writes them off if `units` is negative.
void ReceiveUnits(LedgerEntry& entry, const std::string& item, std::int64_t shard,
                  std::int64_t units) {
  ChangeOf(entry, item, shard).Add({.received = 1, .available = 1}, units);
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
  return {"WRONG_CURRENCY",
          item.currency.empty()
              ? fmt::format(
                    "{} is sold in any currency: only its first receipt or a count can name one",
                    Quoted(item.name))
              : fmt::format("{} is sold in {}, not in {}; only a count can change that",
                            Quoted(item.name), item.currency, currency),
          item.name};
}

// Fills in the shards that supply `demand`. Returns nothing on success, and otherwise the failure
// or error that replaces the plan.
Task<std::optional<Plan>> FindUnits(RetryContext& retry, StockRounds& rounds, const std::string& id,
                                    const std::string& item, Demand& demand, bool optimistic) {
  if (optimistic && !rounds.WasShort(item, demand.quantity)) {
    const Result<Item> known = co_await rounds.reader().ReadCachedItem(retry, item, "");
    if (known.ok() && known->shards > 0) {
      demand.allocations.push_back({PickBucket(id, known->shards), demand.quantity});
      co_return std::nullopt;
    }
  }
  for (int round = 1;; ++round) {
    const Result<StockRounds::Round> read = co_await rounds.Read(retry, item);
    if (!read.ok()) {
      // A round ends at the earliest deadline of its callers, so this one may still have time.
      bool may_retry = read.error().code == ErrorCode::kUnavailable;
      if (may_retry) {
        may_retry = co_await retry.BackOff(StoreOutcome::kThrottled, round);
      }
      if (may_retry) {
        continue;
      }
      co_return read.error();
    }
    const Stock& stock = *read->stock;
    demand.allocations =
        AllocateUnits(stock, demand.quantity, PickBucket(id, std::ssize(stock.shards)));
    if (!demand.allocations.empty()) {
      for (const Shard& shard : stock.shards) {
        demand.entries += shard.entries;
      }
      co_return std::nullopt;
    }
    if (read->ProvesShortage(demand.quantity) || Planted(Bug::kSoldOutAfterOneRead)) {
      co_return OutOfStock(stock, demand.quantity);
    }
    // The two rounds of a pair follow each other without a pause.
    if (round % 2 == 0) {
      const bool may_retry = co_await retry.BackOff(StoreOutcome::kConflict, round / 2);
      if (!may_retry) {
        co_return UnavailableError("the stock of " + Quoted(item) + " keeps changing");
      }
    }
  }
}

// Reads the stock that a count replaces. Shards are read one by one, so more units may seem
// reserved than ever were. Such a result is returned only if a second round of reads confirms it.
Task<Result<Stock>> ReadCountedStock(RetryContext& retry, StockReader& reader,
                                     const Operation& operation, const Request& count) {
  const auto same = [](const Shard& a, const Shard& b) { return a.entries == b.entries; };
  Stock earlier;
  for (int round = 1;; ++round) {
    Result<Stock> stock = co_await reader.ReadStock(retry, Cause::kPlan, count.item);
    if (!stock.ok() || stock->shards.size() <= 1 ||
        stock->Sum().reserved <= GetUnitsLeft(operation, count.quantity, *stock) ||
        std::equal(stock->shards.begin(), stock->shards.end(), earlier.shards.begin(),
                   earlier.shards.end(), same)) {
      co_return stock;
    }
    earlier = std::move(*stock);
    if (round % 2 == 0) {
      const bool may_retry = co_await retry.BackOff(StoreOutcome::kConflict, round / 2);
      if (!may_retry) {
        co_return UnavailableError("the stock of " + Quoted(count.item) + " keeps changing");
      }
    }
  }
}

// Returns gatherings for the most scattered items, as few as will save `excess` shards. The result
// is empty if that many cannot be saved.
GatherFirst GatherScattered(const Demands& demands, const std::string& id, std::int64_t excess) {
  std::multimap<std::int64_t, const Demands::value_type*, std::greater<>> by_shards;
  for (const auto& demand : demands) {
    by_shards.emplace(std::ssize(demand.second.allocations), &demand);
  }
  GatherFirst first;
  for (auto next = by_shards.begin(); next != by_shards.end() && excess > 0; ++next) {
    const auto& [item, demand] = *next->second;
    first.push_back({fmt::format("gather/{}/{}/{}", id, item, demand.entries),
                     {.kind = Kind::kGather, .item = item, .quantity = demand.quantity}});
    excess -= next->first - 1;
  }
  return excess > 0 ? GatherFirst() : first;
}

// Returns the units that the lines of `order` need in addition to `held`.
Demands GetDemands(const Order& order, const UnitsByItem& held) {
  Demands demands;
  for (const Line& line : order.lines) {
    demands[line.item].quantity += line.quantity;
  }
  for (const auto& [item, allocations] : held) {
    for (const Allocation& allocation : allocations) {
      demands[item].quantity -= allocation.quantity;
    }
  }
  std::erase_if(demands, [](const auto& demand) { return demand.second.quantity <= 0; });
  return demands;
}

// Returns the number of shards that a release of `order` would change.
std::size_t CountShards(const Order& order) {
  std::set<std::pair<std::string_view, std::int64_t>> shards;
  for (const Line& line : order.lines) {
    for (const Allocation& allocation : line.shards) {
      shards.emplace(line.item, allocation.shard);
    }
  }
  return shards.size();
}

// Checks that `item` exists and is sold in `currency`, unless that is empty.
Status CheckSold(const Item& item, const std::string& currency, const std::string& field) {
  if (!item.exists()) {
    return InvalidArgument(field, "an item that has had a receipt",
                           "there is no item " + Quoted(item.name));
  }
  if (!currency.empty() && !item.currency.empty() && currency != item.currency) {
    return InvalidArgument("currency", "that of the item", WrongCurrency(item, currency).detail);
  }
  return {};
}

}  // namespace

Planner::Planner(const Settings& settings, const Seal& seal, StockReader& stock, Environment& env)
    : settings_(settings), seal_(seal), stock_(stock), env_(env) {
  HF_CHECK(settings.default_shards >= 1 && settings.default_shards <= kShardsMax,
           "a new item gets a valid number of shards");
  HF_CHECK(settings.changes_max >= 1 && settings.changes_max <= kChangesMax,
           "the changes of an order fit into one transaction");
}

Task<Plan> Planner::PlanNewOrder(RetryContext& retry, LedgerEntry entry, const Request& request,
                                 bool optimistic) {
  Order order{.id = entry.operation,
              .state = request.kind == Kind::kBuy ? OrderState::kSold : OrderState::kHeld,
              .customer = request.customer,
              .currency = request.currency,
              .created = entry.at,
              .charges = request.charges.value_or(std::vector<Charge>()),
              .reference = request.reference,
              .metadata = request.metadata.value_or(Metadata()),
              .share_discount = request.share_discount};
  if (request.kind == Kind::kReserve) {
    order.expires = entry.at + (request.hold_seconds > 0 ? Seconds(request.hold_seconds)
                                                         : settings_.default_hold);
  }
  SetLines(order, request.lines);
  if (std::optional<Failure> failure = SetTotal(order)) {
    co_return std::move(*failure);
  }
  Effect effect{std::move(entry)};
  co_return co_await PlanLines(retry, std::move(effect), nullptr, std::move(order), optimistic);
}

Task<Plan> Planner::PlanOrderChange(RetryContext& retry, LedgerEntry entry,
                                    const Operation& operation, const Request& request,
                                    bool optimistic) {
  const Result<Record> record = co_await retry.Read(Cause::kPlan, OrderKey(request.order));
  HF_CO_RETURN_IF_ERROR(record);
  const Result<LedgerEntry> last = ParseOrderEntry(*record);
  HF_CO_RETURN_IF_ERROR(last);
  HF_CHECK(last->order.has_value(), "the last entry of an order contains it");
  const Order& before = *last->order;
  if (!IsWellFormed(before)) {
    co_return CorruptError("the order " + request.order + " is damaged: it exceeds the limits");
  }
  Effect effect{std::move(entry), {.operations = ListOperations(*record, *last)}};
  if (before.state == OrderState::kHeld) {
    Result<std::optional<Operation>> earlier =
        co_await FindEarlierClaim(retry, operation, *record, effect.basis);
    HF_CO_RETURN_IF_ERROR(earlier);
    if (earlier->has_value()) {
      co_return FinishFirst{std::move(**earlier)};
    }
  }
  // A request is in time if it began before the reservation ended. While expiry is paused after a
  // restore, the operator must be able to confirm the reservations that were paid.
  bool late = operation.begun > before.expires;
  if (late && before.state == OrderState::kHeld) {
    const Result<bool> paused = co_await IsExpiryPausedFor(retry, *last);
    HF_CO_RETURN_IF_ERROR(paused);
    late = !*paused;
  }
  std::optional<Failure> failure = CheckState(*last, request, late);
  // The key of an expiry names the entry that it was decided on.
  if (!failure.has_value() && request.kind == Kind::kExpire &&
      operation.key != MakeExpiryKey(*last)) {
    failure = Failure{"WRONG_STATE", "the reservation was changed before it expired"};
  }
  Order after = before;
  if (!failure.has_value()) {
    failure = ApplyRequest(request, effect.entry.at, after);
  }
  if (failure.has_value()) {
    co_return std::move(*failure);
  }
  effect.entry.previous_epoch = last->epoch;
  ShowFullRefund(request.kind, after);
  if (!request.lines.empty()) {
    co_return co_await PlanLines(retry, std::move(effect), &before, std::move(after), optimistic);
  }
  BookOrder(&before, std::move(after), request.write_off, effect.entry);
  co_return effect;
}

// Finds the units for the new lines of `after`, and books it. The units of `before` are used first.
Task<Plan> Planner::PlanLines(RetryContext& retry, Effect effect, const Order* before, Order after,
                              bool optimistic) {
  UnitsByItem units = before == nullptr ? UnitsByItem() : GetUnits(*before);
  Demands demands = GetDemands(after, units);
  for (auto demand = demands.begin(); demand != demands.end();) {
    if (demand != demands.begin() && retry.timed_out()) {
      co_return UnavailableError("the stock could not be read in time");
    }
    std::vector<Task<std::optional<Plan>>> searches;
    for (; demand != demands.end() && searches.size() < kItemsAtOnce; ++demand) {
      searches.push_back(
          FindUnits(retry, rounds_, after.id, demand->first, demand->second, optimistic));
    }
    for (const auto& search : searches) {
      std::optional<Plan> alternative = co_await search;
      if (alternative.has_value()) {
        co_return std::move(*alternative);
      }
    }
  }
  for (const auto& [item, demand] : demands) {
    std::vector<Allocation>& of_item = units[item];
    of_item.insert(of_item.end(), demand.allocations.begin(), demand.allocations.end());
  }
  AssignUnits(after, std::move(units));
  const std::size_t held = before == nullptr ? 0 : CountShards(after);
  BookOrder(before, std::move(after), false, effect.entry);
  // Both this transaction and a later release of the whole order must fit.
  const std::size_t shards = std::max(held, effect.entry.changes.size());
  if (shards <= settings_.changes_max) {
    co_return effect;
  }
  GatherFirst first = GatherScattered(demands, effect.entry.operation,
                                      static_cast<std::int64_t>(shards - settings_.changes_max));
  if (first.empty()) {
    co_return Failure{"TOO_MANY_SHARDS",
                      fmt::format("the change involves {} stock shards, and the limit is {}: "
                                  "remove lines in one change, and add others in the next",
                                  shards, settings_.changes_max)};
  }
  co_return first;
}

// Returns the definition that `request` gives an item, and records it in `entry` if it is new.
Item Planner::DefineItem(const Item& found, const Request& request, LedgerEntry& entry) {
  Item item = found;
  const bool is_new = found.shards == 0;
  item.shards = std::max(found.shards,
                         is_new && request.shards == 0 ? settings_.default_shards : request.shards);
  if (found.removed || (!request.currency.empty() && request.currency != found.currency)) {
    item.currency = request.currency;
    item.removed = false;
    item.revision += is_new ? 0 : 1;
  }
  if (item.version() > found.version()) {
    entry.item = item;
    // Shard 0 stores the item's definition, so the entry must include it.
    ChangeOf(entry, item.name, 0);
    stock_.Invalidate(item.name);
  }
  return item;
}

// Plans a receipt or a positive adjustment. The first receipt creates the item.
Task<Plan> Planner::PlanIntake(RetryContext& retry, LedgerEntry entry, const Request& request) {
  const Result<Item> found = co_await stock_.ReadItem(retry, Cause::kPlan, request.item);
  if (!found.ok()) {
    co_return found.error();
  }
  if (found->removed && request.kind == Kind::kAdjust) {
    co_return ItemRemoved(request.item);
  }
  if (found->exists() && !request.currency.empty() && request.currency != found->currency) {
    co_return WrongCurrency(*found, request.currency);
  }
  const Item item = DefineItem(*found, request, entry);
  for (const Allocation& allocation :
       SpreadUnits(request.quantity, item.shards, PickBucket(entry.operation, item.shards))) {
    ReceiveUnits(entry, item.name, allocation.shard, allocation.quantity);
  }
  co_return Effect{std::move(entry), {*found}};
}

// Plans a write-off or a gathering. A gathering puts the removed units back into the fullest of
// their shards.
Task<Plan> Planner::PlanWithdrawal(RetryContext& retry, LedgerEntry entry, const Request& request) {
  Demand demand{.quantity = std::abs(request.quantity)};
  std::optional<Plan> alternative =
      co_await FindUnits(retry, rounds_, entry.operation, request.item, demand, false);
  if (alternative.has_value()) {
    co_return std::move(*alternative);
  }
  for (const Allocation& allocation : demand.allocations) {
    ReceiveUnits(entry, request.item, allocation.shard, -allocation.quantity);
  }
  if (request.kind == Kind::kGather) {
    ReceiveUnits(entry, request.item, demand.allocations.front().shard, demand.quantity);
  }
  co_return Effect{std::move(entry)};
}

// Plans a count as the difference from the stock that was read (rule O16). The entry includes every
// shard, so that its transaction can require that none of them was corrected meanwhile.
Task<Plan> Planner::PlanCount(RetryContext& retry, LedgerEntry entry, const Operation& operation,
                              const Request& request) {
  Result<Stock> stock = co_await ReadCountedStock(retry, stock_, operation, request);
  if (!stock.ok()) {
    co_return stock.error();
  }
  if (std::optional<Failure> failure = CheckNotCorrected(operation, *stock, env_.MonotonicNow())) {
    co_return std::move(*failure);
  }
  const std::int64_t left = GetUnitsLeft(operation, request.quantity, *stock);
  const std::int64_t reserved = stock->Sum().reserved;
  if (left < reserved) {
    const std::int64_t gone = request.quantity - left;
    co_return Failure{
        "BELOW_RESERVED",
        fmt::format("{} of {} counted{}, but {} are reserved: release or change "
                    "reservations first",
                    request.quantity, Quoted(request.item),
                    gone > 0 ? fmt::format(" and {} sold since", gone) : "", reserved),
        request.item};
  }
  entry.counted = request.quantity;
  PlanBasis basis{stock->item};
  const Item item = DefineItem(stock->item, request, entry);
  stock->shards.resize(static_cast<std::size_t>(item.shards));
  for (std::size_t shard = 0; shard < stock->shards.size(); ++shard) {
    basis.shards.push_back(stock->shards[shard]);
    Counts& counts = stock->shards[shard].counts;
    // A shard can be below zero after a promotion that lost a receipt.
    const std::int64_t deficit = std::max<std::int64_t>(0, -counts.available);
    ReceiveUnits(entry, item.name, static_cast<std::int64_t>(shard), deficit);
    counts.available += deficit;
  }
  const std::int64_t difference = left - reserved - stock->Sum().available;
  if (difference < -kQuantityMax) {
    co_return Failure{"TOO_MANY_UNITS",
                      fmt::format("one operation can write off at most {} units", kQuantityMax),
                      request.item};
  }
  const std::int64_t first = PickBucket(entry.operation, item.shards);
  for (const Allocation& allocation : difference < 0
                                          ? AllocateUnits(*stock, -difference, first)
                                          : SpreadUnits(difference, item.shards, first)) {
    ReceiveUnits(entry, item.name, allocation.shard,
                 difference < 0 ? -allocation.quantity : allocation.quantity);
  }
  co_return Effect{std::move(entry), std::move(basis)};
}

Task<Plan> Planner::MakePlan(RetryContext& retry, const Operation& operation,
                             const Request& request, bool optimistic) {
  Task<Plan> planning = PlanByKind(retry, operation, request, optimistic);
  return MovesUnits(request) ? RequireNotCounted(retry, operation, request, std::move(planning))
                             : std::move(planning);
}

Task<Plan> Planner::PlanByKind(RetryContext& retry, const Operation& operation,
                               const Request& request, bool optimistic) {
  LedgerEntry entry{.operation = operation.id,
                    .kind = request.kind,
                    .at = env_.NowMillis(),
                    .principal = operation.principal,
                    .fingerprint = operation.fingerprint,
                    .note = request.note,
                    .epoch = seal_.epoch};
  if (request.creates_order()) {
    return PlanNewOrder(retry, std::move(entry), request, optimistic);
  }
  if (request.kind != Kind::kChange) {
    entry.reference = request.reference;
    entry.metadata = request.metadata.value_or(Metadata());
  }
  if (!request.order.empty()) {
    return PlanOrderChange(retry, std::move(entry), operation, request, optimistic);
  }
  if (request.kind == Kind::kCount) {
    return PlanCount(retry, std::move(entry), operation, request);
  }
  if (request.kind == Kind::kRemove) {
    return PlanItemRemoval(retry, stock_, std::move(entry), operation, request);
  }
  if (request.kind == Kind::kGather || request.quantity < 0) {
    return PlanWithdrawal(retry, std::move(entry), request);
  }
  return PlanIntake(retry, std::move(entry), request);
}

Status Planner::ValidateStockRequest(const Item& item, const Request& request) const {
  if (request.kind != Kind::kReceive && request.kind != Kind::kCount) {
    return CheckSold(item, "", "sku");
  }
  if (!item.exists()) {
    if (Status named = CheckNewItemName(item.name); !named.ok()) {
      return named;
    }
  }
  if (request.shards > 0 && request.shards < item.shards) {
    return InvalidArgument("shards", fmt::format("{} .. {}", item.shards, kShardsMax),
                           fmt::format("{} has {} shards, and their number only grows",
                                       Quoted(item.name), item.shards));
  }
  if (request.currency.empty() || request.currency == item.currency) {
    return {};
  }
  if (item.exists() && request.kind == Kind::kReceive) {
    return InvalidArgument("currency", "that of the item",
                           WrongCurrency(item, request.currency).detail);
  }
  return CheckNewCurrency(request.currency, settings_.extra_currencies);
}

Task<Status> Planner::Validate(RetryContext& retry, const Request& request, Record& order) {
  if (!request.item.empty()) {
    const Result<Item> item = co_await stock_.ReadCachedItem(retry, request.item, request.currency);
    co_return item.ok() ? ValidateStockRequest(*item, request) : item.error();
  }
  std::string currency = request.currency;
  if (!request.order.empty()) {
    Result<Record> record = co_await retry.Read(Cause::kPlan, OrderKey(request.order));
    HF_CO_RETURN_IF_ERROR(record);
    order = std::move(*record);
    if (order.empty()) {
      co_return Error{ErrorCode::kNotFound, "there is no order " + request.order, "id", {}};
    }
    if (request.lines.empty()) {
      co_return Status();
    }
    // A damaged order is left to the plan, which marks the operation for manual review.
    const Result<Order> changed = ParseOrder(order);
    currency = changed.ok() ? changed->currency : "";
    if (changed.ok() && !request.currency.empty() && request.currency != currency) {
      co_return InvalidArgument(
          "lines", "the order's currency",
          fmt::format("the lines are in {}, but the order is in {}", request.currency, currency));
    }
  }
  std::vector<Task<Result<Item>>> reads;
  for (const Line& line : request.lines) {
    reads.push_back(stock_.ReadCachedItem(retry, line.item, currency));
  }
  const std::vector<Result<Item>> items = co_await All(reads);
  for (std::size_t i = 0; i < items.size(); ++i) {
    const Status sold = items[i].ok()
                            ? CheckSold(*items[i], currency, fmt::format("lines[{}].item", i))
                            : items[i].error();
    if (!sold.ok()) {
      co_return sold;
    }
  }
  co_return Status();
}

}  // namespace holdfast::orders
