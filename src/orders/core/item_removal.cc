// The stock is read before the list of the item's orders, and the transaction requires that no
// shard has had an entry since. An order is therefore either in that list, or refuses the plan.
#include "orders/core/item_removal.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "common/base/planted.h"
#include "orders/core/json.h"
#include "orders/core/late_operations.h"
#include "orders/core/ledger_list.h"
#include "orders/core/order_rules.h"

namespace holdfast::orders {
namespace {

// A reservation that has ended leaves no trace in the counters, so the list must be read too.
Task<Result<bool>> WasOrdered(StoreClient& store, const Stock& stock) {
  if (std::any_of(stock.shards.begin(), stock.shards.end(), [](const Shard& shard) {
        return shard.counts.sold != 0 || shard.counts.reserved != 0;
      })) {
    co_return true;
  }
  if (Planted(Bug::kRemovalIgnoresOrders)) {
    co_return false;
  }
  ListQuery query{.item = stock.item.name, .new_orders = true, .limit = 10};
  for (;;) {
    const Result<ListPage> page = co_await ListLedger(store, Cause::kPlan, query);
    if (!page.ok()) {
      co_return page.error();
    }
    if (!page->entries.empty() || !page->more) {
      co_return !page->entries.empty();
    }
    query.after = page->last;
  }
}

Effect BookRemoval(LedgerEntry entry, Stock stock) {
  const Item& item = stock.item;
  entry.item = item;
  ++entry.item->revision;
  entry.item->removed = true;
  std::int64_t number = 0;
  for (const Shard& shard : stock.shards) {
    ChangeOf(entry, item.name, number++)
        .Add({.received = 1, .available = 1}, -shard.counts.available);
  }
  return {std::move(entry), {std::move(stock.item), std::move(stock.shards)}};
}

}  // namespace

Failure ItemRemoved(const std::string& item) {
  return {"ITEM_REMOVED", "the item " + Quoted(item) + " has been removed", item};
}

Task<Plan> PlanItemRemoval(RetryContext& retry, StockReader& reader, LedgerEntry entry,
                           const Operation& operation, const Request& request) {
  Result<Stock> stock = co_await reader.ReadStock(retry, Cause::kPlan, request.item);
  if (!stock.ok()) {
    co_return stock.error();
  }
  if (!stock->item.exists()) {
    co_return ItemRemoved(request.item);
  }
  const Result<bool> ordered = co_await WasOrdered(retry.store(), *stock);
  if (!ordered.ok()) {
    co_return ordered.error();
  }
  if (*ordered) {
    co_return Failure{
        "ITEM_ORDERED",
        Quoted(request.item) + " has been ordered or reserved, so it stays: count it as 0 instead",
        request.item};
  }
  if (std::optional<Failure> failure =
          CheckNotCorrected(operation, *stock, retry.store().env().MonotonicNow())) {
    co_return std::move(*failure);
  }
  if (stock->Sum().available > kQuantityMax) {
    co_return Failure{"TOO_MANY_UNITS",
                      "one operation cannot write off so many units: adjust the stock first",
                      request.item};
  }
  reader.Invalidate(request.item);
  co_return BookRemoval(std::move(entry), std::move(*stock));
}

}  // namespace holdfast::orders
