// Plans what an operation's transaction will write, from the request and from the current records.
// A plan may be stale when it reaches the store; the conditions of its writes then refuse it.
#pragma once

#include <cstdint>
#include <string>

#include "orders/core/plan.h"
#include "orders/core/retry_context.h"
#include "orders/core/settings.h"
#include "orders/core/stock_rounds.h"

namespace holdfast::orders {

class Planner {
 public:
  // The arguments must outlive this object.
  Planner(const Settings& settings, const Seal& seal, StockReader& stock, Environment& env);

  // Plans `request`. With `optimistic`, an order does not read the stock but assumes that the
  // shard which its id selects has enough units, unless the item was last found sold out.
  Task<Plan> MakePlan(RetryContext& retry, const Operation& operation, const Request& request,
                      bool optimistic);

  // Finds the mistakes that can be refused before anything is stored: kInvalidArgument for an
  // unknown item or a wrong currency, and kNotFound for an unknown order. These errors name a
  // field; any other error comes from the store. `order` receives the record of the order that the
  // request changes.
  Task<Status> Validate(RetryContext& retry, const Request& request, Record& order);

 private:
  Task<Plan> PlanNewOrder(RetryContext& retry, LedgerEntry entry, const Request& request,
                          bool optimistic);
  Task<Plan> PlanOrderChange(RetryContext& retry, LedgerEntry entry, const Operation& operation,
                             const Request& request, bool optimistic);
  Task<Plan> PlanLines(RetryContext& retry, Effect effect, const Order* before, Order after,
                       bool optimistic);
  Task<Plan> PlanIntake(RetryContext& retry, LedgerEntry entry, const Request& request);
  Task<Plan> PlanWithdrawal(RetryContext& retry, LedgerEntry entry, const Request& request);
  Task<Plan> PlanCount(RetryContext& retry, LedgerEntry entry, const Operation& operation,
                       const Request& request);
  Task<Plan> PlanByKind(RetryContext& retry, const Operation& operation, const Request& request,
                        bool optimistic);
  Item DefineItem(const Item& found, const Request& request, LedgerEntry& entry);
  Status ValidateStockRequest(const Item& item, const Request& request) const;

  const Settings& settings_;
  const Seal& seal_;
  StockReader& stock_;
  StockRounds rounds_{stock_};
  Environment& env_;
};

}  // namespace holdfast::orders
