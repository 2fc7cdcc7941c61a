// An order is decided by claims, and stock by counters that only grow. Neither depends on a clock
// or on an index.
#include "orders/core/late_operations.h"

#include <algorithm>
#include <set>
#include <vector>

#include <fmt/core.h>

#include "common/base/planted.h"
#include "common/base/status_macros.h"
#include "orders/core/json.h"
#include "orders/core/order_rules.h"

namespace holdfast::orders {
namespace {

// The attribute of a held order that lists the key hashes of the requests that have claimed it.
constexpr const char* kClaims = "claims";
// It also counts the claims, including repeated ones, which puts its requests in order.
constexpr const char* kClaimCount = "claim_count";
// Claims stay until the hold ends, so this keeps the record small. Further requests make none.
constexpr std::size_t kClaimsMax = kPartialSeqMax;

const std::vector<std::string>& GetClaims(const Record& order) {
  static const std::vector<std::string> none;
  const values::Value* value = order.Find(kClaims);
  const auto* claims = value == nullptr ? nullptr : value->As<values::StringSet>();
  return claims == nullptr ? none : claims->members;
}

std::int64_t GetClaimsBefore(const Operation& operation) {
  return operation.arrival.value_or(Arrival()).claims;
}

// A key may turn out to belong to another request. A restored operation never runs by itself (rule
// O20), so nothing waits for it.
bool IsWaiting(const Operation& claimant, const std::string& order, const Seal& seal) {
  if (claimant.has_ended() || seal.IsRestored(claimant)) {
    return false;
  }
  const Result<Request> request = FromJson<Request>(claimant.request);
  return request.ok() && request->order == order;
}

bool IsLate(const Operation& operation, BootTime now) {
  const std::optional<BootTime> arrived = operation.arrival.value_or(Arrival()).at;
  return !arrived.has_value() || now - *arrived >= kSimultaneous;
}

std::int64_t SumCorrections(const Stock& stock) {
  std::int64_t sum = 0;
  for (const Shard& shard : stock.shards) {
    sum += shard.corrections;
  }
  return sum;
}

// Release 0.3.0 does not count its corrections, but they change `received`.
bool WasCorrected(const Arrival& arrival, const Stock& stock) {
  return SumCorrections(stock) != arrival.corrections || stock.Sum().received != arrival.received;
}

// Returns shard 0 of each item whose units the request moves. `lines` are those of its order.
std::vector<Key> ListMovedItems(const Request& request, const std::vector<Line>& lines) {
  std::set<std::string> items;
  for (const LinePart& part : request.parts) {
    items.insert(part.item);
  }
  if (request.order.empty()) {
    items.insert(request.item);
  } else if (request.parts.empty() && !request.charges.has_value()) {
    for (const Line& line : lines) {
      items.insert(line.item);
    }
  }
  std::vector<Key> keys;
  keys.reserve(items.size());
  for (const std::string& item : items) {
    keys.push_back(ShardKey(item, 0));
  }
  return keys;
}

std::int64_t SumResets(const std::vector<Record>& shards) {
  std::int64_t sum = 0;
  for (const Record& shard : shards) {
    sum += ParseShard(shard).resets;
  }
  return sum;
}

}  // namespace

Task<Result<Arrival>> ReadArrival(RetryContext& retry, StockReader& reader, const Request& request,
                                  const Record& order, BootTime arrived) {
  HF_CHECK(!request.creates_order(), "a new order depends on nothing that it has found");
  Arrival arrival{.claims = GetNumber(order, kClaimCount), .at = arrived};
  if (request.kind == Kind::kCount || request.kind == Kind::kRemove) {
    const Result<Stock> stock = co_await reader.ReadStock(retry, Cause::kPlan, request.item);
    HF_CO_RETURN_IF_ERROR(stock);
    arrival.corrections = SumCorrections(*stock);
    arrival.received = stock->Sum().received;
    arrival.sold = stock->Sum().sold;
    // Orders do not read the stock, so they may have gone on while these reads were retried.
    arrival.stale = arrival.sold > 0 && !retry.attempts().empty() &&
                    retry.store().env().MonotonicNow() - arrived >= kSimultaneous;
    arrival.returned = stock->Sum().returned;
  } else if (MovesUnits(request)) {
    // A damaged order is left to the plan, which marks the operation for manual review.
    const Result<Order> returned = request.order.empty() ? Order() : ParseOrder(order);
    const std::vector<Key> keys =
        ListMovedItems(request, returned.ok() ? returned->lines : std::vector<Line>());
    const Result<std::vector<Record>> shards = co_await retry.ReadAll(Cause::kPlan, keys);
    HF_CO_RETURN_IF_ERROR(shards);
    arrival.resets = SumResets(*shards);
  }
  co_return arrival;
}

bool NeedsClaim(const Request& request, const Record& order) {
  return NeedsHold(request) && GetText(order, "state") == NameOf(OrderState::kHeld) &&
         GetClaims(order).size() < kClaimsMax;
}

Write ClaimWrite(const std::string& order, const std::string& key_hash) {
  Write write{.key = OrderKey(order), .conditions = {TextIs("state", NameOf(OrderState::kHeld))}};
  write.add.Set(kClaims, {values::StringSet{{key_hash}}});
  write.add.Set(kClaimCount, values::Number(1));
  return write;
}

Task<Result<std::optional<Operation>>> FindEarlierClaim(RetryContext& retry,
                                                        const Operation& operation,
                                                        const Record& order, PlanBasis& basis) {
  const bool expires = operation.kind == Kind::kExpire;
  std::optional<Operation> earliest;
  // A release is the caller's own decision to drop the reservation, whatever it has asked before.
  if (expires ? Planted(Bug::kExpiryIgnoresClaims)
              : operation.kind == Kind::kRelease || GetClaimsBefore(operation) == 0 ||
                    Planted(Bug::kCartRequestsOvertake)) {
    co_return earliest;
  }
  const std::string& id = GetText(order, kId);
  std::vector<Key> keys;
  for (const std::string& key_hash : GetClaims(order)) {
    keys.push_back(OperationKey(key_hash));
  }
  const Result<std::vector<Record>> records = co_await retry.ReadAll(Cause::kPlan, keys);
  HF_CO_RETURN_IF_ERROR(records);
  if (expires) {
    Write& unchanged = basis.checks.emplace_back(Write{.key = OrderKey(id)});
    const values::Value* claims = order.Find(kClaims);
    unchanged.conditions.push_back(claims == nullptr
                                       ? Condition{kClaims}
                                       : Condition{kClaims, Condition::Op::kEqual, *claims});
  }
  for (std::size_t i = 0; i < keys.size(); ++i) {
    if (expires && (*records)[i].empty()) {
      // The request may still be on its way to the store.
      basis.checks.push_back({.key = keys[i], .erase = true, .conditions = {{kId}}});
    }
    // One that was accepted before another arrived has found fewer claims than that one.
    Result<Operation> other = ParseOperation((*records)[i]);
    if (other.ok() && IsWaiting(*other, id, retry.store().seal()) &&
        (earliest.has_value() ? GetClaimsBefore(*other) < GetClaimsBefore(*earliest)
                              : expires || GetClaimsBefore(*other) < GetClaimsBefore(operation))) {
      earliest = std::move(*other);
    }
  }
  co_return earliest;
}

bool MovesUnits(const Request& request) {
  return request.kind == Kind::kReceive || request.kind == Kind::kAdjust ||
         (request.kind == Kind::kReturn && !request.write_off);
}

Task<Plan> RequireNotCounted(RetryContext& retry, const Operation& operation,
                             const Request& request, Task<Plan> planning) {
  HF_CHECK(MovesUnits(request), "a count may include the units of this request");
  Plan plan = co_await planning;
  auto* effect = std::get_if<Effect>(&plan);
  // An operation that release 0.3.0 has stored does not say what it found.
  if (effect == nullptr || !operation.arrival.has_value() ||
      Planted(Bug::kLateReceiptIgnoresCount)) {
    co_return plan;
  }
  const std::vector<Key> keys =
      ListMovedItems(request, effect->entry.order.value_or(Order()).lines);
  const Result<std::vector<Record>> shards = co_await retry.ReadAll(Cause::kPlan, keys);
  HF_CO_RETURN_IF_ERROR(shards);
  if (SumResets(*shards) != operation.arrival->resets &&
      IsLate(operation, retry.store().env().MonotonicNow())) {
    co_return Failure{
        "OVERTAKEN",
        fmt::format("the stock was counted or removed while this request was pending, so it may "
                    "already reflect these units: {}",
                    request.order.empty() ? "count the item again"
                                          : "return them without restock, and count them"),
        request.item};
  }
  for (std::size_t i = 0; i < keys.size(); ++i) {
    effect->basis.checks.push_back(
        ShardCheck(keys[i], NumberIs(kResets, ParseShard((*shards)[i]).resets)));
  }
  co_return plan;
}

std::optional<Failure> CheckNotCorrected(const Operation& operation, const Stock& stock,
                                         BootTime now) {
  if (!operation.arrival.has_value() || operation.arrival->stale) {
    return Failure{"OVERTAKEN",
                   fmt::format("the sales since this request arrived are unknown, because {}: look "
                               "at the stock again",
                               operation.arrival.has_value() ? "the store responded late"
                                                             : "an older release left it pending"),
                   stock.item.name};
  }
  if (!WasCorrected(*operation.arrival, stock) || !IsLate(operation, now) ||
      Planted(Bug::kLateCountIgnoresDelivery)) {
    return std::nullopt;
  }
  return Failure{"OVERTAKEN",
                 fmt::format("{} had a receipt, an adjustment, a return or a count while this "
                             "request was pending: look at its stock again",
                             Quoted(stock.item.name)),
                 stock.item.name};
}

std::int64_t GetUnitsLeft(const Operation& count, std::int64_t counted, const Stock& stock) {
  if (!count.arrival.has_value() || Planted(Bug::kLateCountIgnoresSales)) {
    return counted;
  }
  const Counts now = stock.Sum();
  // `returned` counts cancellations, which undo a sale, and also returns, which the count replaces.
  // If there may be both, the lower result is the safe one.
  const bool only_cancelled = !WasCorrected(*count.arrival, stock);
  const std::int64_t gone = now.sold - count.arrival->sold -
                            (only_cancelled ? now.returned - count.arrival->returned : 0);
  return std::max<std::int64_t>(0, counted - gone);
}

}  // namespace holdfast::orders
